// What all links of one client to a compare-and-swap store share. A link that replaces a silent one
// must recognize the tickets and the locks of its predecessor.
//
// Threads: the event loop's.
#pragma once

#include <any>
#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "client/backends/cas/rules/root_watch.hpp"
#include "client/backends/cas/rules/store.hpp"
#include "client/backends/cas/rules/stored_lock.hpp"
#include "client/backends/cas/slow_spell.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

class CasClient {
 public:
  // `shared` is ServerLinkUse::shared. Without it, the link is a client of its own.
  [[nodiscard]] static std::shared_ptr<CasClient> of(std::any* shared) {
    if (shared == nullptr) {
      return std::make_shared<CasClient>();
    }
    const auto* known = std::any_cast<std::shared_ptr<CasClient>>(shared);
    return known != nullptr ? *known : shared->emplace<std::shared_ptr<CasClient>>(of(nullptr));
  }

  // Notes that the client holds this token. Returns true if a link has already confirmed that.
  bool note_hold(const std::string& key, FencingToken token) { return holds_[{key, token}]; }
  void confirm_hold(const std::string& key, FencingToken token) { holds_[{key, token}] = true; }
  [[nodiscard]] bool has_confirmed_hold(const std::string& key, FencingToken token) const {
    const auto found = holds_.find({key, token});
    return found != holds_.end() && found->second;
  }
  void forget_ended_holds(const std::string& key, const Record& record) {
    for (auto at = holds_.lower_bound({key, {}}); at != holds_.end() && at->first.first == key;) {
      if (record.find(at->first.second) == nullptr) {
        slow_renewals.erase(key);
        at = holds_.erase(at);
      } else {
        ++at;
      }
    }
  }

  [[nodiscard]] CasStore::Role role() const {
    using enum CasStore::Role;
    const CasStore::Role waiting = is_far_back ? waiter : next_waiter;
    return !holds_.empty() ? holder : has_waited && !only_observes ? waiting : other;
  }

  std::string mailbox;
  RootWatch root_watch;
  SlowSpell slowness;
  SteadyTime written_at;  // The latest write of any key ended at this time.
  std::chrono::nanoseconds write_took{};

  // A link that has lost a race to another link's slow renewal continues from its result.
  struct Renewal {
    SteadyTime at;
    CasRoot root;
    std::string version;
    StoredLock lock;
  };
  std::map<std::string, Renewal> slow_renewals;
  bool has_seen_group = false;  // From then on, it does not recreate a table or a root.
  bool takes_locks = false;     // The client has asked for a lease, or has renewed one.
  bool has_waited = false;      // The client has sent a ticket.
  bool is_far_back = false;     // The client is waiting, and is near the front of no queue.
  bool only_observes = false;   // The client is watching a lock, and is waiting for none.
  // This many writes of a grant or a ticket may have taken effect without a check of the safe wait
  // afterward. A write that ends with an error is counted permanently.
  std::size_t unchecked_leases = 0;
  std::chrono::milliseconds longest_written_span{};

 private:
  std::map<std::pair<std::string, FencingToken>, bool> holds_;
};

}  // namespace dexlock
