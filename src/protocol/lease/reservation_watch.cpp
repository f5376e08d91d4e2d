#include "protocol/lease/reservation_watch.hpp"

#include <algorithm>

#include "protocol/lease/timing.hpp"

namespace dexlock {
namespace {

// The ID of a real client starts with a hexadecimal digit.
constexpr std::string_view kSavedRenewalPrefix = "renewal";

}  // namespace

void ReservationWatch::saw(const Record& record, Instant now) {
  last_sight_ = now;
  for (const Reservation& reservation : record.reservations) {
    if (reservation.renewal) {
      first_seen_.try_emplace(reservation.renewal->mark, now);
    }
  }
}

void ReservationWatch::forget_if(const std::function<bool(const std::string&)>& is_gone) {
  std::erase_if(first_seen_, [&](const auto& entry) { return is_gone(entry.first); });
}

Nanoseconds ReservationWatch::time_left(const ReservationRenewal& renewal, Instant now) const {
  const auto seen = first_seen_.find(renewal.mark);
  const Nanoseconds watched =
      seen == first_seen_.end() ? Nanoseconds(0) : elapsed_for_observer(seen->second, now);
  return std::max(as_fast_clock_shows(renewal.length, drift_ppm_) - watched, Nanoseconds(0));
}

Record ReservationWatch::without_lapsed(Record record, std::string_view own_key, WallTime wall,
                                        Instant now) const {
  std::erase_if(record.reservations, [&](const Reservation& one) {
    return one.renewal && one.key != own_key && one.renewal->fixed_end <= wall &&
           time_left(*one.renewal, now) == Nanoseconds(0);
  });
  return record;
}

void ReservationWatch::append_sightings(std::vector<TicketSighting>& saved) const {
  for (const auto& [mark, since] : first_seen_) {
    saved.push_back({.client = ClientId{std::string(kSavedRenewalPrefix) + mark}, .since = since});
  }
}

bool ReservationWatch::recall(const TicketSighting& saved) {
  const std::string_view id(saved.client.text);
  if (!id.starts_with(kSavedRenewalPrefix)) {
    return false;
  }
  first_seen_.try_emplace(std::string(id.substr(kSavedRenewalPrefix.size())), saved.since);
  return true;
}

}  // namespace dexlock
