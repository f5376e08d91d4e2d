// The event queue of a simulation. True time jumps from one event to the next.
//
// Invariants:  events run in the order of their times, and events with equal times in the order in
//              which they were added, so that one seed is one run.
// Threads:     none.
#pragma once

#include <cstdint>
#include <functional>
#include <queue>
#include <utility>
#include <vector>

#include "base/instant.hpp"
#include "base/invariant.hpp"

namespace dexlock::sim {

using Action = std::function<void()>;

class Schedule {
 public:
  using Slot = std::uint32_t;

  [[nodiscard]] Nanoseconds now() const { return now_; }
  [[nodiscard]] std::uint64_t done() const { return done_; }

  Slot add(Nanoseconds at, Action task) {
    INVARIANT(at >= now_);
    if (free_.empty()) {
      free_.push_back(static_cast<Slot>(tasks_.size()));
      tasks_.emplace_back();
    }
    const Slot slot = free_.back();
    free_.pop_back();
    tasks_[slot] = std::move(task);
    events_.push(Entry{at, ++order_, slot});
    return slot;
  }

  // Requires that the event has not run yet.
  void cancel(Slot slot) { tasks_[slot] = nullptr; }

  // Runs the next event. If none is due by `limit`, advances to that time and returns false.
  bool run_next(Nanoseconds limit) {
    while (!events_.empty() && events_.top().at <= limit) {
      const Entry next = events_.top();
      events_.pop();
      const Action task = std::exchange(tasks_[next.slot], nullptr);
      free_.push_back(next.slot);
      if (task) {
        now_ = next.at;
        ++done_;
        task();
        return true;
      }
    }
    now_ = limit > now_ ? limit : now_;
    return false;
  }

 private:
  struct Entry {
    Nanoseconds at{};
    std::uint64_t order = 0;
    Slot slot = 0;
    friend bool operator>(const Entry& a, const Entry& b) {
      return a.at != b.at ? a.at > b.at : a.order > b.order;
    }
  };

  Nanoseconds now_{};
  std::uint64_t order_ = 0;
  std::uint64_t done_ = 0;
  std::priority_queue<Entry, std::vector<Entry>, std::greater<>> events_;
  std::vector<Action> tasks_;
  std::vector<Slot> free_;
};

// An event that can be moved and cancelled. Its task may destroy it.
class Wakeup {
 public:
  Wakeup(Schedule& schedule, Action task) : schedule_(schedule), task_(std::move(task)) {}
  Wakeup(const Wakeup&) = delete;
  Wakeup& operator=(const Wakeup&) = delete;
  ~Wakeup() { cancel(); }

  [[nodiscard]] bool is_set() const { return is_set_; }

  void set(Nanoseconds at) {
    if (is_set_ && at == at_) {
      return;
    }
    cancel();
    is_set_ = true;
    at_ = at;
    slot_ = schedule_.add(at, [this] {
      is_set_ = false;
      const Action task = task_;
      task();
    });
  }

  void cancel() {
    if (std::exchange(is_set_, false)) {
      schedule_.cancel(slot_);
    }
  }

 private:
  Schedule& schedule_;
  Action task_;
  bool is_set_ = false;
  Nanoseconds at_{};
  Schedule::Slot slot_ = 0;
};

}  // namespace dexlock::sim
