// The events of `dex-lock agent`, each a line of JSON without its newline: docs/reference/agent.md.
//
// Threads: any.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/agent/agent_request.hpp"
#include "dexlock/election.hpp"
#include "dexlock/job.hpp"
#include "dexlock/lease.hpp"
#include "dexlock/lock_info.hpp"
#include "dexlock/outcome.hpp"
#include "dexlock/reservation.hpp"
#include "dexlock/value.hpp"

namespace dexlock {

// For how long a lease is held without another renewal, in whole milliseconds and never too long.
struct TimeLeft {
  std::chrono::milliseconds remaining{};
  std::chrono::milliseconds deadline{};  // by CLOCK_BOOTTIME
  std::chrono::milliseconds valid{};     // This counts from the request for the lock.
};
// `requested_at` is by monotonic_time().
[[nodiscard]] TimeLeft left_of(const Lease& lease, std::chrono::nanoseconds requested_at);

[[nodiscard]] bool is_in_container();

[[nodiscard]] std::string hello_event(const std::string& version,
                                      const std::vector<std::string>& variables);
// One that says no more than that it is done.
[[nodiscard]] std::string plain_event(const std::string& event, AgentId id);
[[nodiscard]] std::string held_event(AgentId id, const Lease& lease, const TimeLeft& left);
[[nodiscard]] std::string waiting_event(AgentId id, const Waiting& waiting);
[[nodiscard]] std::string deferred_event(AgentId id, AgentId lock, const std::string& why);
[[nodiscard]] std::string remaining_event(AgentId id, AgentId lock, const TimeLeft& left);
[[nodiscard]] std::string renewed_event(const std::vector<std::pair<AgentId, TimeLeft>>& renewed);
[[nodiscard]] std::string wanted_event(AgentId id, const Wanted& wanted);
[[nodiscard]] std::string overdue_event(AgentId id, const std::string& why);
[[nodiscard]] std::string lost_event(AgentId id, const std::string& why);
[[nodiscard]] std::string value_event(AgentId id, const std::optional<StoredValue>& value);
[[nodiscard]] std::string leader_event(AgentId id, const std::optional<Leader>& leader);
[[nodiscard]] std::string reserved_event(AgentId id, const LockReservation& reservation);
// `event` is "reservations" or "unreserved".
[[nodiscard]] std::string reservations_event(const std::string& event, AgentId id,
                                             const std::vector<LockReservation>& reservations);
[[nodiscard]] std::string last_job_event(AgentId id, const std::optional<LastJob>& job);
[[nodiscard]] std::string inspected_event(AgentId id, const LockInfo& lock);

[[nodiscard]] std::string refused_event(AgentId id, const Error& error);
[[nodiscard]] std::string cancelled_request_event(AgentId id);
[[nodiscard]] std::string bad_line_event(std::optional<AgentId> id, std::size_t line,
                                         const std::string& why);

}  // namespace dexlock
