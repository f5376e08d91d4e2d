// Reads the parts of a lock's state from its record. Each function fails with bad_config if the
// lock has moved, because the record that stays behind is out of date.
//
// Threads: any.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/try.hpp"
#include "client/ops/record_description.hpp"
#include "client/ops/stored_value.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/migration.hpp"

namespace dexlock {

[[nodiscard]] inline Result<void> check_not_moved(const std::string& name, const Record& record) {
  if (record.gate.state == GateState::moved) {
    return fail(Errc::bad_config,
                "lock " + name + " has " + closed_text({Declined::gate_closed, record}));
  }
  return {};
}

// This also fails on the new servers until the move has finished. A script would otherwise take a
// value that has not been copied yet for an absent one.
[[nodiscard]] inline Result<void> check_state_is_here(const std::string& name,
                                                      const Record& record) {
  if (is_arriving(record.gate)) {
    return fail(
        Errc::bad_config,
        "lock " + name +
            " is still moving to these lock servers; try again when dex-lock migrate has finished");
  }
  return check_not_moved(name, record);
}

[[nodiscard]] inline Result<std::optional<StoredValue>> current_value(const std::string& name,
                                                                      const Record& record) {
  TRY(check_state_is_here(name, record));
  return stored_value(record);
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
