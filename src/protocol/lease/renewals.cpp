#include "protocol/lease/renewals.hpp"

#include <algorithm>
#include <utility>

#include "base/fields.hpp"
#include "protocol/lease/beat_number.hpp"

namespace dexlock {
namespace {

// Heartbeats that may be under way at once, for links slower than the renewal period.
constexpr std::size_t kOpenBeatsMax = 8;

}  // namespace

void Renewals::extend_from(Instant sent) {
  deadline_ = LeaseDeadline(deadline_.start(), lease_);
  deadline_.confirmed(sent);
}

void Renewals::follow(std::size_t servers) {
  servers_ = servers;
  beats_.clear();
}

std::optional<std::uint32_t> Renewals::beat(std::uint32_t attempt, Instant now) {
  const auto number = std::max<std::int64_t>(std::int64_t{number_} + 1, now.boot / kBeatUnit);
  if (number > static_cast<std::int64_t>(kSmallNumberMax)) {
    return std::nullopt;
  }
  number_ = static_cast<std::uint32_t>(number);
  std::erase_if(beats_, [&](const Beat& beat) { return beat.poll.answered.count() == servers_; });
  if (beats_.size() == kOpenBeatsMax) {
    beats_.erase(beats_.begin());
  }
  beats_.push_back(
      Beat{.poll = Poll(attempt, servers_), .number = number_, .start = now, .blocked = {}});
  return number_;
}

Renewals::Beat* Renewals::find(std::uint32_t attempt) {
  const auto at = std::ranges::find(beats_, attempt, [](const Beat& b) { return b.poll.attempt; });
  return at == beats_.end() ? nullptr : &*at;
}

const Renewals::Beat* Renewals::missed_by(std::size_t server) const {
  return beats_.empty() || beats_.back().poll.answered[server] ? nullptr : &beats_.back();
}

Renewals::Progress Renewals::heard(Beat& beat, std::size_t server, Sign sign) {
  Poll& poll = beat.poll;
  switch (sign) {
    case Sign::acknowledged:
      poll.answered[server] = true;
      poll.failed[server] = false;
      break;
    case Sign::blocked:
    case Sign::missed:
      beat.blocked[server] = sign == Sign::blocked;
      break;
    case Sign::failed:
      poll.failed[server] = !poll.answered[server];
      break;
  }
  if (beat.settled) {
    return Progress::none;
  }
  if (poll.has_majority()) {
    beat.settled = true;
    extend_from(beat.start);
    return Progress::renewed;
  }
  if (poll.is_hopeless()) {
    return std::exchange(beat.has_failed, true) ? Progress::none : Progress::failed;
  }
  const std::size_t would_do = poll.answered.count() + beat.blocked.count();
  return would_do >= majority(servers_) ? Progress::blocked : Progress::none;
}

}  // namespace dexlock
