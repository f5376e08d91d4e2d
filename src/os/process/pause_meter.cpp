#include "os/process/pause_meter.hpp"

#include <string_view>
#include <utility>

#include "os/duration_text.hpp"

namespace dexlock {
namespace {

// A shorter delay is ordinary scheduling.
constexpr std::chrono::milliseconds kShortestPause{100};
constexpr std::string_view kUnconfirmedLease =
    "no majority of the lock servers confirmed it in time";

}  // namespace

void PauseMeter::measure(nanoseconds now) {
  const nanoseconds late = now - std::exchange(wake_at_, std::nullopt).value_or(now);
  if (late >= kShortestPause) {
    pause_ = late;
    pause_ended_at_ = now;
  }
}

void PauseMeter::plan(nanoseconds now, nanoseconds wake_at) {
  measure(now);
  wake_at_ = wake_at;
}

std::string PauseMeter::explain_loss(const std::string& loss, nanoseconds now,
                                     nanoseconds renewed_at, nanoseconds timeout) {
  measure(now);
  std::string reason = loss.empty() ? std::string(kUnconfirmedLease) : loss;
  // A pause that is shorter than one renewal period costs at most one of several renewals.
  if (!reason.starts_with("no majority") || pause_ended_at_ <= renewed_at || pause_ < timeout / 5) {
    return reason;
  }
  using Tenths = std::chrono::duration<long, std::deci>;
  const std::string paused = "this process was paused for at least " +
                             duration_text(std::chrono::floor<Tenths>(pause_)) +
                             " (by a suspend, SIGSTOP or overload)";
  return pause_ < timeout / 2
             ? reason + ", and " + paused
             : paused +
                   " and could not renew the lease; use a longer timeout to survive such pauses";
}

}  // namespace dexlock
