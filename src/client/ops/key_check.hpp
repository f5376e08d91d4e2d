// The step between the grant of a job's lock and the start of the job. It looks for the key in the
// lock's archive, and makes room in a full record. Most locks have neither, and skip it.
//
// Invariants:  a result applies only to the grant for which the check was started;
//              the caller's time limit is paused while a check runs, because the lock is not busy.
// Threads:     the event loop's.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "client/ops/lock_wait.hpp"
#include "protocol/record/key_archive.hpp"

namespace dexlock {

class KeyCheck {
 public:
  // `give_back` releases the grant. With an error it ends the request, and otherwise repeats it.
  using GiveBack = std::function<void(std::optional<Error>)>;

  KeyCheck(const LockRequest& request, LockWait& wait, std::function<void()> on_passed,
           GiveBack give_back)
      : request_(request),
        wait_(wait),
        on_passed_(std::move(on_passed)),
        give_back_(std::move(give_back)) {}

  // Returns true if the job may start under the current grant. Otherwise it starts the check,
  // unless that is running already.
  [[nodiscard]] bool lets_job_start();
  [[nodiscard]] bool is_running() const { return state_ == Stage::running; }
  // Call this when the grant ends.
  void cancel();

 private:
  enum class Stage { idle, running, passed };

  void make_room();
  void drop(const KeyOverflow& overflow);
  void pass();
  void fail_check(const std::string& what, const Error& error);

  const LockRequest& request_;
  LockWait& wait_;
  std::function<void()> on_passed_;
  GiveBack give_back_;
  Stage state_ = Stage::idle;
  FencingToken token_;
  Value granted_;  // This chosen record lists the grant.
  OperationHandle step_;
  Timer retry_{request_.runtime, [this] { give_back_(std::nullopt); }};
};

}  // namespace dexlock
