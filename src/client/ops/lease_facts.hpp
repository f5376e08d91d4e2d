// What the holder's threads may know of a lease at any time, while its keeper works on it.
//
// Threads: any.
#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "client/engine/runtime.hpp"
#include "os/mutex.hpp"
#include "protocol/lease/lease_deadline.hpp"
#include "protocol/record/ids.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

// The news that a lease is lost: a stop token and the holder's function.
//
// Invariants:  each tells once; the function not before arm(), and on the thread that calls lost().
class LossNews {
 public:
  explicit LossNews(std::function<void(const std::string&)> told) : told_(std::move(told)) {}

  // The holder has its lease. False: what it would hold is lost already.
  [[nodiscard]] bool arm() {
    const MutexLock lock(mutex_);
    armed_ = !lost_;
    return armed_;
  }

  void lost(const std::string& why) {
    bool tell = false;
    {
      const MutexLock lock(mutex_);
      tell = armed_ && !lost_ && told_;
      lost_ = true;
    }
    source_.request_stop();
    if (tell) {
      told_(why);
    }
  }

  [[nodiscard]] std::stop_token token() const { return source_.get_token(); }

 private:
  std::function<void(const std::string&)> told_;
  std::stop_source source_;
  Mutex mutex_;
  bool armed_ GUARDED_BY(mutex_) = false;
  bool lost_ GUARDED_BY(mutex_) = false;
};

class LeaseFacts {
 public:
  LeaseFacts(const Runtime& runtime, std::function<void(const std::string&)> on_lost)
      : runtime_(runtime), news_(std::move(on_lost)) {}

  void note_token(FencingToken token) { token_ = token; }
  void note_belief(const LeaseDeadline& belief) {
    const MutexLock lock(mutex_);
    start_ = belief.start();
    lease_ = belief.lease();
    problems_.clear();
  }
  void note_problems(std::string lines) {
    const MutexLock lock(mutex_);
    problems_ = std::move(lines);
  }
  void note_previous(std::optional<Departed> previous) {
    const MutexLock lock(mutex_);
    previous_ = std::move(previous);
  }
  // Why it is not held any more. False: it was not before either.
  bool end(std::string why) {
    const MutexLock lock(mutex_);
    if (!loss_text_.empty()) {
      return false;
    }
    loss_text_ = std::move(why);
    return true;
  }

  [[nodiscard]] FencingToken token() const { return token_; }
  [[nodiscard]] std::optional<Departed> previous() const {
    const MutexLock lock(mutex_);
    return previous_;
  }
  [[nodiscard]] Nanoseconds elapsed() const {
    const MutexLock lock(mutex_);
    return elapsed_for_holder(start_, runtime_.now());
  }
  [[nodiscard]] Nanoseconds remaining() const {
    const MutexLock lock(mutex_);
    const Nanoseconds left = lease_ - elapsed_for_holder(start_, runtime_.now());
    return loss_text_.empty() ? std::max(left, Nanoseconds(0)) : Nanoseconds(0);
  }
  [[nodiscard]] std::string loss() const {
    const MutexLock lock(mutex_);
    return loss_text_;
  }
  // Returns what the servers have reported since a renewal became overdue.
  [[nodiscard]] std::string problems() const {
    const MutexLock lock(mutex_);
    return problems_;
  }
  [[nodiscard]] LossNews& news() { return news_; }

  std::atomic<bool> runs_other_command = false;  // See is_other_command().

 private:
  const Runtime& runtime_;
  LossNews news_;
  std::atomic<FencingToken> token_;
  mutable Mutex mutex_;
  std::optional<Departed> previous_ GUARDED_BY(mutex_);
  Instant start_ GUARDED_BY(mutex_);
  Nanoseconds lease_ GUARDED_BY(mutex_) = {};
  std::string problems_ GUARDED_BY(mutex_);
  std::string loss_text_ GUARDED_BY(mutex_);
};

}  // namespace dexlock
