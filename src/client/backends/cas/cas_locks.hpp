// The locks that one link uses in a compare-and-swap store, and the watches on them. A waiter with
// a ticket is notified by the store if that is possible. Every other watch polls.
//
// Threads: the event loop's. Handlers must not call back into this object.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "client/backends/cas/cas_lock.hpp"
#include "client/backends/cas/queue_pace.hpp"

namespace dexlock {

class CasLocks {
 public:
  explicit CasLocks(const CasPlace& place) : place_(place) {}

  void ask(const std::string& name, Request request, Link::ReplyHandler handler);
  void read_early(const std::string& name);  // See CasStore::read_with_root().
  // Reads the lock, and passes its whole state to `handler`.
  void inspect(const std::string& name,
               std::function<void(const std::expected<const StoredLock*, Fault>&)> handler);

  void watch(const std::string& name, const ClientId& client, Link::AnswerHandler handler);
  void unwatch(const std::string& name, const ClientId& client);

 private:
  struct Entry {
    Entry(CasLocks& owner, const std::string& name);
    [[nodiscard]] bool is_own(const QueuedTicket& queued) const;
    CasLock lock;
    std::map<ClientId, Link::AnswerHandler> watchers;
    std::optional<std::pair<std::uint64_t, Ballot>> reported;  // The watchers have seen this.
    QueuePace pace;
    Timer poll;
  };

  Entry& entry_of(const std::string& name);
  void listen();
  // `is_near_front` is empty if the lock is no longer watched.
  void note_position(const Entry& entry, std::optional<bool> is_near_front);
  void update_role();
  void on_served(Entry& entry);
  void plan_poll(Entry& entry) const;
  [[nodiscard]] std::optional<std::chrono::milliseconds> poll_period_of(Entry& entry) const;

  const CasPlace& place_;
  std::map<std::string, std::unique_ptr<Entry>, std::less<>> entries_;
  std::set<const Entry*> near_front_;
  std::set<const Entry*> far_back_;
  std::set<ClientId> waiters_;
  std::size_t entries_max_ = 0;
  bool has_asked_to_listen_ = false;
  bool is_listening_ = false;
};

}  // namespace dexlock
