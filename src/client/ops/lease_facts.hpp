// What the holder's threads may know of a lease at any time, while its keeper works on it.
//
// Threads: any.
#pragma once

#include <optional>
#include <string>

#include "client/engine/runtime.hpp"
#include "client/ops/loss_news.hpp"
#include "lease/belief.hpp"
#include "lock/ids.hpp"
#include "lock/record.hpp"
#include "system/mutex.hpp"

namespace dexlock {

class LeaseFacts {
 public:
  LeaseFacts(const Runtime& runtime, std::function<void(const std::string&)> on_lost)
      : runtime_(runtime), news_(std::move(on_lost)) {}

  void note_token(FencingToken token);
  void note_belief(const Belief& belief);
  void note_previous(std::optional<Departed> previous);
  // Why it is not held any more. False: it was not before either.
  bool end(std::string why);

  [[nodiscard]] FencingToken token() const;
  [[nodiscard]] std::optional<Departed> previous() const;
  [[nodiscard]] Nanoseconds elapsed() const;
  [[nodiscard]] Nanoseconds remaining() const;
  [[nodiscard]] std::string loss() const;
  [[nodiscard]] LossNews& news() { return news_; }

 private:
  const Runtime& runtime_;
  LossNews news_;
  mutable Mutex mutex_;
  FencingToken token_ GUARDED_BY(mutex_);
  std::optional<Departed> previous_ GUARDED_BY(mutex_);
  Instant start_ GUARDED_BY(mutex_);
  Nanoseconds lease_ GUARDED_BY(mutex_) = {};
  std::string loss_text_ GUARDED_BY(mutex_);
};

}  // namespace dexlock
