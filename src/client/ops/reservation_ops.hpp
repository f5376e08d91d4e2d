// Makes and ends reservations. The release of a short ordinary lease writes a new reservation, so
// the call waits in the queue and takes over from a dead holder like any other client.
//
// Threads: the event loop's.
#pragma once

#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "client/engine/engine.hpp"
#include "client/ops/async_lease.hpp"
#include "client/ops/reserve_rules.hpp"
#include "dexlock/reservation.hpp"

namespace dexlock {

// The error of a `reserve` starts with this text if a write was not confirmed.
inline constexpr const char* kMayHaveReserved =
    "the reservation may or may not have been made; reserve or unreserve it again with the same "
    "key | ";

// Calls recognize each other's leases by this suffix of the client ID. It also identifies the key.
[[nodiscard]] std::string reserve_id_suffix(const ReserveOptions& options);

struct ReserveRequest {
  ReserveOptions options;          // They have been validated.
  std::vector<std::string> names;  // The locks are tried in this order.
  std::string who;
  AcquireOne acquire;    // It adds reserve_id_suffix() to its client IDs.
  std::stop_token stop;  // To cancel the operation, use this and wait for the completion.
  ReserveRules rules{};
};

[[nodiscard]] OperationHandle start_reserve(Engine& engine, ReserveRequest request,
                                            Completion<LockReservation> done);

// Ends the reservation of `key`, or all of them. Returns those that this call has ended.
[[nodiscard]] OperationHandle start_unreserve(Engine& engine, const std::string& name,
                                              const std::optional<std::string>& key,
                                              Completion<std::vector<LockReservation>> done);

}  // namespace dexlock
