// Finds out what `reserve` and `unreserve` report to the user beyond their own result.
//
// Never does: change a lock.
// Threads:    any. The calls block.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "dexlock/reservation.hpp"

namespace dexlock {

// This describes one lock from the point of view of one key.
struct KeyOnLock {
  std::string name;
  // At least one server has a reservation with the key, which may be outdated or have expired.
  bool may_be_reserved = false;
  std::vector<std::string> waiting{};     // These clients are waiting to reserve it with the key.
  std::vector<LockReservation> others{};  // These are the current reservations of other keys.
};

struct KeySurvey {
  std::vector<KeyOnLock> locks;
  std::optional<Error> incomplete;  // Some locks could not be read.
};

// Returns every lock that the key has reserved or is waiting to reserve.
// Errors: no_quorum, bad_config, bad_argument, io.
[[nodiscard]] Result<KeySurvey> survey_key(const std::string& key);

// Describes one lock, as far as the servers answer within a few seconds.
[[nodiscard]] KeyOnLock survey_key_on(const std::string& name, const std::string& key);

}  // namespace dexlock
