// Queues the waiters of one process for each lock, where the servers cannot let a waiter sleep.
// Only the first few contact the servers, so traffic does not grow with the number of waiters.
//
// Threads: the event loop's.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <string>

namespace dexlock {

class LocalQueues {
 public:
  class Entry;

 private:
  struct Queue {
    std::size_t active = 0;
    std::list<Entry*> waiting;
  };

 public:
  static constexpr std::size_t kActiveMax = 16;

  // The place of one waiter. It must leave before the queues are destroyed.
  class Entry {
   public:
    Entry() = default;
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;
    ~Entry() { leave(); }
    // Makes room for the next waiter. Call this when the lock is granted or no longer wanted.
    void leave();

   private:
    friend class LocalQueues;
    LocalQueues* queues_ = nullptr;
    std::map<std::string, Queue>::iterator queue_;
    std::list<Entry*>::iterator place_;
    std::function<void()> on_turn_;  // It is empty once the waiter is active.
  };

  // Returns 0 if the waiter may start now. Otherwise, returns the number of waiters ahead of it,
  // and calls `on_turn` later from inside another entry's leave().
  [[nodiscard]] std::size_t enter(Entry& entry, const std::string& name,
                                  std::function<void()> on_turn);

 private:
  std::map<std::string, Queue> queues_;
};

}  // namespace dexlock
