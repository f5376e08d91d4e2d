// Decides when a request to one server is overdue. The limits grow with the delay of its replies,
// so that a slow server is not mistaken for a dead one.
//
// Threads: the event loop's.
#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "client/engine/pending_request.hpp"
#include "client/engine/reply_delay.hpp"
#include "client/engine/vote_times.hpp"

namespace dexlock {

// The first grant of a lock in a compare-and-swap store takes the most calls.
inline constexpr int kCallsPerRequestMax = 12;

class ReplyLimits {
 public:
  using Duration = SteadyTime::duration;

  // A fast server gets `usual`. `call_delay` belongs to the connection, and must outlive this.
  // Unless the link `times_its_calls`, a request is one call, and only this limit notices its loss.
  ReplyLimits(Duration usual, const ReplyDelay& call_delay, bool times_its_calls)
      : usual_(usual),
        call_delay_(call_delay),
        calls_allowed_(times_its_calls ? kCallsPerRequestMax : ReplyDelay::kTolerance) {}

  // One fast reply restores the usual limit if it is of the kind that was slow. Likewise, one fast
  // renewal restores the limit for renewals.
  void measure(const PendingRequest& answered, SteadyTime now) {
    const Duration took = now - answered.sent_at;
    measure_vote(answered.kind, took, now);
    for (const Traffic traffic : {Traffic::ordinary, Traffic::renewal}) {
      auto& [delay, slowest_kind] = estimates_[std::to_underlying(traffic)];
      const bool is_comparable = answered.kind == slowest_kind ||
                                 (traffic == Traffic::renewal && answered.traffic == traffic);
      is_comparable ? delay.replace(took, now) : delay.observe(took, now);
      slowest_kind = delay.value() == took ? answered.kind : slowest_kind;
    }
  }

  [[nodiscard]] Duration reply_delay() const {
    return std::max(delay_of(Traffic::ordinary).value(), call_delay_.value());
  }
  [[nodiscard]] Duration jitter() const { return jitter_; }
  [[nodiscard]] const VoteTimes& votes() const { return votes_; }
  [[nodiscard]] Duration limit(Traffic traffic) const {
    return std::max(delay_of(traffic).limit(usual_), calls_allowed_ * call_delay_.value());
  }
  // However slow a server has been, a holder must notice its silence in time to reconnect.
  [[nodiscard]] SteadyTime deadline(const PendingRequest& pending) const {
    Duration longest = limit(pending.traffic);
    if (pending.traffic == Traffic::renewal && pending.requester->lease.count() > 0) {
      longest = std::min(longest, std::max(usual_, pending.requester->lease / 3));
    }
    return pending.since + longest;
  }

 private:
  struct Estimate {
    ReplyDelay delay{ReplyDelay::Duration()};
    std::size_t slowest_kind = 0;  // A request of this kind has set `delay`.
  };

  // As in RTP, jitter is a moving average of the difference between consecutive delays. Only votes
  // count, because a request that needs no sync is always faster. A single stall has little effect.
  void measure_vote(std::size_t kind, Duration took, SteadyTime now) {
    static const std::array kVotes{Request(Fast{}).index(), Request(Accept{}).index()};
    if (std::ranges::count(kVotes, kind) > 0) {
      const Duration limit = std::max<Duration>(2 * jitter_, std::chrono::milliseconds(4));
      const Duration difference = std::chrono::abs(took - last_vote_.value_or(took));
      jitter_ += (std::min(difference, limit) - jitter_) / 4;
      last_vote_ = took;
      votes_.observe(now - took, now);
    }
  }

  [[nodiscard]] const ReplyDelay& delay_of(Traffic traffic) const {
    return estimates_[std::to_underlying(traffic)].delay;
  }

  Duration usual_;
  const ReplyDelay& call_delay_;
  int calls_allowed_;
  std::array<Estimate, 2> estimates_;
  std::optional<Duration> last_vote_;
  Duration jitter_{};
  VoteTimes votes_;
};

}  // namespace dexlock
