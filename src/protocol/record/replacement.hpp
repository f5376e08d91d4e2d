// Decides which of two runs that replace each other is the newer one. Requests can reach the lock
// servers in any order, for example after an outage, so each request records when its run started
// and, if the caller has one, a number such as a build number.
//
// These values are extra parts of the record's `newer=` field. Version 0.2 copies them unchanged,
// and its own requests have none. They never affect who may hold the lock.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "protocol/record/change.hpp"

namespace dexlock {

struct RunOrder {
  std::chrono::microseconds started{};  // This is the time since 1970 on the run's own clock.
  std::chrono::microseconds age{};  // This is how long the run had existed when it wrote or read.
  std::optional<std::uint64_t> number{};
  friend bool operator==(const RunOrder&, const RunOrder&) = default;
};

// Returns nothing for a request from version 0.2.
[[nodiscard]] std::optional<RunOrder> order_of(const Plea& request);

// Returns true if the latest request in `record` comes from a newer run than `mine`.
[[nodiscard]] bool has_newer_run(const Record& record, const RunOrder& mine);

// Returns true if the latest request has a number, which must outlive the run that supplied it.
[[nodiscard]] bool has_order_number(const Record& record);

// Records `request` as the latest one, or writes `base` back if a newer run is already recorded.
// On a frozen lock, or with `spares_holder`, the request only supersedes waiters.
[[nodiscard]] Change request_replacement(const Record& base, Plea request, const RunOrder& order,
                                         Epoch epoch, bool spares_holder = false);

// Addresses the request `id`, which was recorded during a freeze, to the current holder. Declines
// if the lock is frozen again, if the request was superseded, or if `requester` has the lock.
[[nodiscard]] Change address_replacement(const Record& base, const OpId& id,
                                         const ClientId& requester, const ReleaseSpec& spec);

// Copies the order number of a lock that is being migrated, unless `target` has a higher one.
void inherit_order_number(Record& target, const Record& source);

}  // namespace dexlock
