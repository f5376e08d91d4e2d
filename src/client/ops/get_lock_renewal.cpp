#include "client/ops/get_lock_renewal.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "client/engine/quorum_status.hpp"
#include "client/ops/operation_deadline.hpp"
#include "client/ops/record_description.hpp"
#include "os/duration_text.hpp"
#include "protocol/record/longer_terms.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kAnswerTime{20};  // A call needs this long after its limit to decide.
constexpr milliseconds kNoteTime{250};   // Saving the cause of a failure may take this long.

std::string mode_text(const Sharing& sharing) {
  if (sharing.mode == Sharing::Mode::permits) {
    return sharing_text(sharing);
  }
  return sharing.mode == Sharing::Mode::shared ? "in shared mode" : "in exclusive mode";
}

}  // namespace

GetLockRenewal::GetLockRenewal(GetLockCall& call, Instant began) : call_(call), began_(began) {
  if (!is_as_long(terms_in_force(call.lock.saved), asked_terms())) {
    phase_ = call.is_monitor ? Phase::renewing_first : Phase::lengthening;
  }
}

Terms GetLockRenewal::asked_terms() const {
  return {.lease = call_.options.timeout, .stop = call_.options.stop_timeout};
}

Nanoseconds GetLockRenewal::left_at(Instant at) const {
  return LeaseDeadline(call_.lock.saved.start, call_.lock.saved.lease).remaining(at);
}

// A renewal ends while the caller can still rely on the rest of its lease. If it is too late for
// that, it ends one STEP before the lease does, or halfway there, so the caller has time to stop.
milliseconds GetLockRenewal::time_to_renew() const {
  const auto left = std::chrono::floor<milliseconds>(left_at(began_));
  const milliseconds spare = left - 2 * call_.options.step - kAnswerTime;
  return spare >= kAnswerTime ? spare : left - std::min(call_.options.step, left / 2);
}

TimeLimit GetLockRenewal::limit() const {
  const TimeLimit longest = call_.limit(get_lock_limit(call_.options));
  return {std::min(longest.least, time_to_renew()), std::min(longest.most, time_to_renew())};
}

// If a renewal has timed out and another would use up half of the lease, this one waits as long
// as it can for servers that may only be slow. Earlier ones give up, so that the work continues.
milliseconds GetLockRenewal::time_despite_timeouts() const {
  const Saved& saved = call_.lock.saved;
  const TimeLimit allowed = limit();
  const bool is_urgent = elapsed_for_holder(saved.start, began_) >= allowed.least &&
                         time_to_renew() + call_.options.step - allowed.least < saved.lease / 2;
  return is_urgent ? allowed.most : std::min(allowed.least, kSlowLoginLimit);
}

Result<void> GetLockRenewal::check_mode() const {
  const Saved& saved = call_.lock.saved;
  if (!saved.record || saved.record->find(saved.token) == nullptr) {
    return {};
  }
  const Sharing held = sharing_of(*saved.record, saved.token);
  if (held == call_.options.sharing) {
    return {};
  }
  return fail(Errc::bad_argument, "this owner already holds the lock " + mode_text(held) +
                                      "; release it before you acquire it " +
                                      mode_text(call_.options.sharing));
}

// If the lease has expired while the call was connecting, the driver reports Lost.
GetLockStep GetLockRenewal::begin(LockDriver& driver) {
  if (phase_ == Phase::lengthening) {
    return lengthen(driver);
  }
  driver.renew();
  return GetLockStep::continues;
}

// A script's call does not renew the lease unless this succeeds. A loop whose times are always
// refused would otherwise keep the lock without ever working.
GetLockStep GetLockRenewal::lengthen(LockDriver& driver) {
  phase_ = Phase::lengthening;
  const Terms longer = longer_terms(terms_in_force(call_.lock.saved), asked_terms());
  const auto allowed = check_max_timeout(call_.cluster.config(), longer.lease + longer.stop);
  if (!allowed) {
    refusal_ = allowed.error().text;
    return GetLockStep::ends;
  }
  driver.lengthen();
  return GetLockStep::continues;
}

GetLockStep GetLockRenewal::on_event(LockDriver& driver, const Event& event) {
  if (std::holds_alternative<Renewed>(event)) {
    call_.confirm();
    if (phase_ == Phase::renewing_first) {
      return lengthen(driver);
    }
    return phase_ == Phase::renewing ? GetLockStep::ends : GetLockStep::continues;
  }
  if (std::holds_alternative<NotStored>(event)) {
    refusal_ = kNoRoomForTerms;
    return GetLockStep::ends;
  }
  if (std::holds_alternative<Stored>(event)) {  // A heartbeat follows.
    call_.confirm();
    phase_ = Phase::renewing;
  }
  return GetLockStep::continues;
}

void GetLockRenewal::check_terms() {
  if (phase_ != Phase::renewing && call_.reason.empty()) {
    call_.reason = not_lengthened_text(
        call_.lock.saved, asked_terms(),
        refusal_.empty() ? explain_no_quorum(call_.cluster, call_.lock.name).text : refusal_);
    call_.is_warning = true;
  }
}

// A slow write must not use up the time that the caller needs to keep the lock.
bool GetLockRenewal::should_save_failure() const {
  return !call_.is_confirmed && has_explained_outage(call_.cluster, call_.lock.name) &&
         left_at(call_.cluster.runtime().now()) > 2 * call_.options.step + kNoteTime;
}

Terms terms_in_force(const Saved& saved) {
  const Holder* holder = saved.record ? saved.record->find(saved.token) : nullptr;
  return {.lease = std::chrono::floor<milliseconds>(saved.lease),
          .stop = holder != nullptr ? holder->terms.stop : milliseconds()};
}

std::string not_lengthened_text(const Saved& saved, const Terms& asked, const std::string& cause) {
  const Terms held = terms_in_force(saved);
  const Terms longer = longer_terms(held, asked);
  return fmt::format(
      "cannot raise TIMEOUT and TIMEOUT2 from {} and {} to {} and {}: {} | stop the work, or call "
      "again with the earlier times, which still apply",
      duration_text(held.lease), duration_text(held.stop), duration_text(longer.lease),
      duration_text(longer.stop), cause);
}

}  // namespace dexlock
