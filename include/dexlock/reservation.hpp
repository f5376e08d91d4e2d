// Reservations keep a lock for one key, across processes and hosts. Work under a reservation still
// takes a lease, with the key in LeaseOptions::reservation_key.
//
// Threads: any. The calls block, and must not be made from one of the library's callbacks.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "dexlock/api.hpp"
#include "dexlock/error.hpp"
#include "dexlock/lease.hpp"

namespace dexlock {

struct ReserveOptions {
  std::string name{};
  std::string key{};  // It may have up to 100 bytes. It is not a secret.
  std::optional<std::chrono::milliseconds> duration{};  // Without it, the reservation has no end.
  std::string note{};                                   // Waiting clients see this.
  Sharing sharing{};
  std::vector<std::string> any{};  // The first free lock among `name` and these is reserved.
  std::optional<std::chrono::milliseconds> wait{};  // Without it, the call waits indefinitely.
  bool try_once = false;
  std::function<void(const Waiting&)> on_wait{};  // See LeaseOptions.
};

struct LockReservation {
  std::string name;  // This is the name of the lock.
  std::string key;
  std::string who;
  std::string note;
  Sharing sharing{};
  std::chrono::system_clock::time_point since{};
  std::optional<std::chrono::system_clock::time_point> until{};
};

// Returns one line for people: "reserved as KEY by USER@HOST until TIME: NOTE".
DEXLOCK_API [[nodiscard]] std::string reservation_text(const LockReservation& reservation);

// Waits in the queue, and reserves the lock. If the key already has a reservation, the call extends
// it immediately. It never shortens one. Errors: as Lease::acquire(). After outcome_unknown, the
// reservation may exist, and it is safe to call reserve_lock() again or unreserve_lock().
DEXLOCK_API [[nodiscard]] Result<LockReservation> reserve_lock(ReserveOptions options,
                                                               std::stop_token stop = {});

// Ends the reservation of `key`, and returns false if there was none. A running job keeps its
// lease, and a freeze stays in effect.
// Errors: no_quorum, outcome_unknown, bad_config, bad_argument, io.
DEXLOCK_API [[nodiscard]] Result<bool> unreserve_lock(const std::string& name,
                                                      const std::string& key);

// Ends all reservations of the lock, and returns them. Errors: as unreserve_lock().
DEXLOCK_API [[nodiscard]] Result<std::vector<LockReservation>> unreserve_all(
    const std::string& name);

// Returns the reservations that have not expired by this host's clock. One that was made with
// `reserve --renewed` is listed until it is ended or taken over. Errors: as read_value().
DEXLOCK_API [[nodiscard]] Result<std::vector<LockReservation>> list_reservations(
    const std::string& name, std::chrono::milliseconds limit = std::chrono::seconds(10));

}  // namespace dexlock
