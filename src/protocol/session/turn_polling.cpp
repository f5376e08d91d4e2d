#include "protocol/session/turn_polling.hpp"

#include <algorithm>
#include <utility>

namespace dexlock::phases {
namespace {

// The lock stays idle until the first waiter polls, so that waiter's pause is a small share of the
// current hold. The upper limit applies only if others are waiting behind it.
constexpr std::int64_t kTurnPollsPerHold = 10;
constexpr Nanoseconds kFirstTurnPollMin = std::chrono::milliseconds(25);
constexpr Nanoseconds kFirstTurnPollMax = std::chrono::milliseconds(100);
constexpr Nanoseconds kTurnPollPerPosition = std::chrono::milliseconds(50);
constexpr Nanoseconds kTurnPollMax = std::chrono::seconds(1);

// These apply while the lock is available, but other waiters come first.
constexpr Nanoseconds kListingPausePerPosition = std::chrono::milliseconds(200);
constexpr Nanoseconds kListingPauseMax = std::chrono::milliseconds(1500);

}  // namespace

void TurnPolling::observe(const Contender& contender, Instant now) {
  const std::uint64_t grants = contender.view().record().count;
  if (std::exchange(grants_, grants) != grants) {
    granted_at_ = now;
  }
  grant_age_ = elapsed_for_observer(granted_at_, now);
}

// Clients that arrive together see each other only after they have posted their tickets.
void TurnPolling::on_listed(const Contender& contender, Instant now) {
  if (contender.place().has_ticket()) {
    listing_ = Listing{now, contender.view().record().count, contender.rank()};
  }
}

std::int64_t TurnPolling::position(const Contender& contender) const {
  std::uint64_t ahead = contender.rank();
  if (listing_) {
    const std::uint64_t turn = listing_->grants + listing_->rank;
    ahead = std::min(ahead, turn - std::min(turn, contender.view().record().count));
  }
  return static_cast<std::int64_t>(ahead);
}

bool TurnPolling::is_listing_due(const Contender& contender, Instant now) const {
  if (!listing_) {
    return true;
  }
  const std::int64_t ahead = position(contender);
  if (ahead == 0 && listing_->rank > 0) {
    return true;
  }
  // One listing in a ticket's lifetime is enough to find dead waiters during a long hold.
  Nanoseconds pause = 2 * contender.setup().terms.claim;
  if (contender.rank() > 0 && contender.may_acquire({}, now)) {
    pause = std::min(kListingPausePerPosition * ahead, kListingPauseMax);
  }
  return elapsed_for_observer(listing_->at, now) >= pause;
}

Nanoseconds TurnPolling::interval(const Contender& contender, Nanoseconds usual) const {
  const Nanoseconds share = std::max(grant_age_ / kTurnPollsPerHold, kFirstTurnPollMin);
  if (const std::int64_t ahead = position(contender); ahead > 0) {
    return std::min(std::clamp(share, kTurnPollPerPosition, kFirstTurnPollMax) * ahead,
                    kTurnPollMax);
  }
  return std::min({share, usual, contender.place().others().empty() ? usual : kFirstTurnPollMax});
}

}  // namespace dexlock::phases
