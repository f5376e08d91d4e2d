// Decides when this client completes a membership change that another client has left unfinished.
// That client may only be slow, so each attempt comes after a random pause, which grows.
//
// Threads: the event loop's. The owner has the timer.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "base/backoff.hpp"
#include "client/engine/async_operation.hpp"
#include "client/engine/runtime.hpp"
#include "protocol/paxos/group.hpp"

namespace dexlock {

// Makes one attempt to complete the change to `next`, and then calls `done`.
using ChangeCompleter = std::function<OperationHandle(Runtime& runtime, const Config& config,
                                                      const Group& next, Runtime::Task done)>;

class ChangeCompletion {
 public:
  // Without a completer, other clients have to complete a change.
  ChangeCompletion(Runtime& runtime, ChangeCompleter completer)
      : runtime_(runtime), completer_(std::move(completer)) {}

  // Schedules an attempt if one is needed. An attempt can take minutes, so the next one is only
  // scheduled when it has ended.
  void update(bool is_needed) {
    if (!is_needed || !completer_) {
      due_.reset();
      attempts_ = 0;
    } else if (!is_pending()) {
      due_ = runtime_.steady_now() + doubled(kPause, attempts_, kDoublings) +
             std::chrono::milliseconds(runtime_.random_number() % kSpreadMs);
    }
  }
  void skip() { due_.reset(); }
  // `on_ended` gets no result, because the servers show whether the attempt has succeeded.
  void start(const Config& config, const Group& next, Runtime::Task on_ended) {
    due_.reset();
    ++attempts_;
    running_ = completer_(runtime_, config, next, [this, on_ended = std::move(on_ended)] {
      const Runtime::Task then = on_ended;  // The next line may destroy this function.
      running_.reset();
      then();
    });
  }

  [[nodiscard]] SteadyTime due() const { return due_.value_or(SteadyTime::max()); }
  [[nodiscard]] bool is_pending() const { return due_ || running_; }
  [[nodiscard]] bool has_tried() const { return attempts_ > 0; }

 private:
  static constexpr std::chrono::milliseconds kPause{1500};
  static constexpr std::uint32_t kSpreadMs = 1500;
  static constexpr std::uint32_t kDoublings = 3;

  Runtime& runtime_;
  ChangeCompleter completer_;
  std::optional<SteadyTime> due_;
  OperationHandle running_;
  std::uint32_t attempts_ = 0;  // This counts only the attempts for the current change.
};

}  // namespace dexlock
