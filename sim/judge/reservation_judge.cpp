#include "sim/judge/reservation_judge.hpp"

#include <algorithm>
#include <cstdint>

#include "protocol/record/record_text.hpp"

namespace dexlock::sim {

void ReservationJudge::on_reserving(const std::string& key) {
  ended_.erase(key);
  if (forces_ == 0) {
    undisturbed_.insert(key);
  }
}

void ReservationJudge::on_reserved(const std::string& key, WallTime until, Nanoseconds now) {
  if (Confirmed* confirmed = confirm(key, now)) {
    confirmed->until = std::max(confirmed->until, until);
  }
}

void ReservationJudge::on_renewed(const std::string& key, Nanoseconds until, Nanoseconds now) {
  if (Confirmed* confirmed = confirm(key, now)) {
    confirmed->renewed_until = std::max(confirmed->renewed_until, until);
  }
}

ReservationJudge::Confirmed* ReservationJudge::confirm(const std::string& key, Nanoseconds now) {
  if (!undisturbed_.contains(key)) {
    return nullptr;
  }
  Confirmed& confirmed = confirmed_[key];
  if (may_have_ended(confirmed, now)) {
    confirmed.since = now;
  }
  return &confirmed;
}

bool ReservationJudge::may_have_ended(const Confirmed& confirmed, Nanoseconds now) const {
  return now >= confirmed.renewed_until && has_passed(confirmed.until, now);
}

void ReservationJudge::on_force_begins() {
  ++forces_;
  confirmed_.clear();
  undisturbed_.clear();
}

void ReservationJudge::on_chosen(const Record& value, Nanoseconds now) {
  for (const Reservation& reserved : value.reservations) {
    const auto conflicts = [&](const std::string& key, Mode mode) {
      return key != reserved.key && (mode == Mode::exclusive || mode != reserved.mode);
    };
    for (const Holder& holder : value.holders) {
      if (conflicts(key_of(holder), holder.mode)) {
        report(holder.who + " holds a lock that is reserved as " + reserved.key, value, now);
      }
    }
    for (const Reservation& other : value.reservations) {
      if (conflicts(other.key, other.mode)) {
        report("the lock is reserved as both " + reserved.key + " and " + other.key, value, now);
      }
    }
  }
  if (!value.reservations.empty() && value.reservations.front().mode == Mode::semaphore) {
    check_permits(value, now);
  }
}

// Each key occupies the permits that it has reserved, or those that it holds if they are more.
void ReservationJudge::check_permits(const Record& value, Nanoseconds now) {
  std::map<std::string, std::uint32_t> occupied;
  for (const Holder& holder : value.holders) {
    occupied[key_of(holder)] += holder.weight;
  }
  for (const Reservation& reserved : value.reservations) {
    occupied[reserved.key] = std::max(occupied[reserved.key], reserved.weight);
  }
  std::uint32_t total = 0;
  for (const auto& [key, permits] : occupied) {
    total += permits;
  }
  if (total > value.reservations.front().capacity) {
    report(std::to_string(total) + " permits are held or reserved", value, now);
  }
}

void ReservationJudge::check_calls(const Record& present, Nanoseconds now) {
  for (const auto& [key, confirmed] : confirmed_) {
    if (may_have_ended(confirmed, now)) {
      continue;
    }
    const auto stored = std::ranges::find(present.reservations, key, &Reservation::key);
    if (stored == present.reservations.end()) {
      report("the reservation of " + key + " has ended too early", present, now);
    } else if (!has_passed(confirmed.until, now) &&
               stored->until.value_or(WallTime::max()) < confirmed.until) {
      report("the reservation of " + key + " is shorter than confirmed", present, now);
    }
  }
  for (const Reservation& stored : present.reservations) {
    if (ended_.contains(stored.key)) {
      report("the reservation of " + stored.key + " was reported as ended", present, now);
    }
  }
}

bool ReservationJudge::is_reserved_since(const std::string& key, Nanoseconds since,
                                         Nanoseconds now) const {
  const auto found = confirmed_.find(key);
  return found != confirmed_.end() && found->second.since <= since &&
         !may_have_ended(found->second, now);
}

std::string ReservationJudge::key_of(const Holder& holder) const {
  const auto found = keys_.find(holder.who.substr(0, holder.who.find('.')));
  return found == keys_.end() ? "" : found->second;
}

bool ReservationJudge::has_passed(WallTime time, Nanoseconds now) const {
  return time <= fastest_clock_ + std::chrono::floor<WallTime>(now);
}

void ReservationJudge::report(const std::string& what, const Record& value, Nanoseconds now) {
  findings_.add(now, "reservations", what + ": " + record_text(value));
}

}  // namespace dexlock::sim
