// Keeps track of the clients that watch a lock, and decides which of them to notify.
//
// A new value concerns the current and former holders, the next few waiters, and the clients that
// watch without waiting. A connected waiter is also notified when it reaches the head of the queue.
// The waiters behind the head are not even visited, so a long queue costs no more than a short one.
//
// Invariants:  there are at most `most` watches, and at most `most_of_one` for one connection.
// Threads:     one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/wire/request_line.hpp"
#include "server/wait_queues.hpp"

namespace dexlock {

class Watches {
 public:
  // A connection, and the number of the request to watch.
  using Id = std::pair<std::uint64_t, std::uint32_t>;

  Watches(std::size_t most, std::size_t most_of_one) : most_(most), most_of_one_(most_of_one) {}

  // False: there is no room. The same number again replaces what it stood for.
  [[nodiscard]] bool add(const Id& id, const Watch& watch);
  void remove(const Id& id);
  void remove_all(std::uint64_t connection);
  void clear();

  [[nodiscard]] bool watched(std::string_view key) const { return by_key_.contains(key); }
  [[nodiscard]] std::size_t size() const { return watches_.size(); }

  // Returns the watches to notify, given the lock's state in the store and its connected waiters.
  // Each watch is notified of a value once.
  [[nodiscard]] std::vector<Id> concerned(std::string_view key, const State& stored,
                                          const WaitQueues& queues);

 private:
  struct Watcher {
    std::string key;
    ClientId client;
    Ballot told;          // the value that it heard of last
    bool listed = false;  // there as a holder
    bool in_head = false;
  };
  struct OfKey {
    std::set<Id> awake;
    std::set<std::pair<ClientId, Id>> asleep;  // These clients wait behind the head.
  };

  static void wake(OfKey& watchers, const ClientId& client);

  std::size_t most_;
  std::size_t most_of_one_;
  std::map<Id, Watcher> watches_;
  std::map<std::uint64_t, std::size_t> of_connection_;  // how many
  std::map<std::string, OfKey, std::less<>> by_key_;
};

}  // namespace dexlock
