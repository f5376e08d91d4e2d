// Reads the last job and the reservations from a record. Both fail with bad_config if the lock has
// moved, because the record that stays behind is out of date.
//
// Threads: any.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/ops/record_description.hpp"
#include "lock/try.hpp"
#include "system/wall_time.hpp"

namespace dexlock {

[[nodiscard]] inline Result<void> check_not_moved(const std::string& name, const Record& record) {
  if (record.gate.state == GateState::moved) {
    return fail(Errc::bad_config,
                "lock " + name + " has " + closed_text({Declined::gate_closed, record}));
  }
  return {};
}

[[nodiscard]] inline Result<std::optional<LastJob>> current_last_job(const std::string& name,
                                                                     const Record& record) {
  TRY(check_not_moved(name, record));
  return last_job_of(record);
}

[[nodiscard]] inline Result<std::vector<LockReservation>> current_reservations(
    const std::string& name, const Record& record) {
  TRY(check_not_moved(name, record));
  return reservations_of(name, record, wall_time());
}

}  // namespace dexlock
