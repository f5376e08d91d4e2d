#include "cli/text/reservation_json.hpp"

#include <chrono>
#include <cstdint>

#include "cli/text/status_json.hpp"
#include "os/wall_time.hpp"

namespace dexlock {

std::string json_of(const LockReservation& reservation) {
  const auto unix_ms = [](std::chrono::system_clock::time_point time) -> std::int64_t {
    return unix_time_of(time).count();
  };
  JsonObject object;
  object.add("key", reservation.key).add("who", reservation.who).add_if("note", reservation.note);
  add_sharing(object, reservation.sharing);
  return object.add("since_ms", unix_ms(reservation.since))
      .add("until_ms", reservation.until.transform(unix_ms))
      .text();
}

std::string reserved_lock_json(const LockReservation& reservation) {
  return json_answer()
      .add("name", reservation.name)
      .add_json("reservation", json_of(reservation))
      .text();
}

}  // namespace dexlock
