// What the library has observed of the lock servers, for `run`, the agent and failover.
//
// Threads: any, except the library's own.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "dexlock/election.hpp"
#include "dexlock/inspection.hpp"
#include "dexlock/lease.hpp"

namespace dexlock {

// Returns what the servers have reported while a renewal is overdue, with " | " before each.
[[nodiscard]] std::string renewal_problems(const Lease& lease);
// Returns true if the lease is on the lock of a scheduled job that has a different command.
[[nodiscard]] bool runs_other_command(const Lease& lease);
// Returns Lease::loss() without the lines about single servers.
[[nodiscard]] std::string loss_summary(const Lease& lease);

// Works like Election::observe(). `on_refusal` is called once if waiting cannot cure an error.
[[nodiscard]] Result<std::unique_ptr<Election>> observe_leader(
    std::string name, Election::OnChange on_change, std::function<void(const Error&)> on_refusal);

// Returns `usual`, or more if the open connections of this process have been too slow for that.
[[nodiscard]] std::chrono::milliseconds limit_for_servers(std::chrono::milliseconds usual);
// This grows in the same way, but only up to twice the longest timeout that the process has used.
[[nodiscard]] std::chrono::milliseconds limit_for_releases(std::chrono::milliseconds usual);

// Returns the timeout for a brief lease that the user does not choose. It grows in the same way.
[[nodiscard]] std::chrono::milliseconds timeout_for_servers(std::chrono::milliseconds usual);
// Reads the lock `name`, so that those two functions know the servers' delay. It waits for slow
// servers, and is only useful while a Client keeps the connections open.
[[nodiscard]] Result<void> measure_servers(const std::string& name);
// Works like Inspector::open() for a command without --patience. The limits grow on slow servers.
[[nodiscard]] Result<std::unique_ptr<Inspector>> open_patient_inspector(
    const InspectorOptions& options);

// Explains why the configured servers refuse a lease whose timeout plus stop timeout is `length`.
// Returns an empty string if they allow it, or if the configuration is invalid. It never connects.
[[nodiscard]] std::string why_lease_is_too_long(std::chrono::milliseconds length);

// Returns a function that reports whether another valid configuration has replaced the current one.
[[nodiscard]] std::function<bool()> watch_configuration();
// Returns the variables that affect how the configured kinds of servers are reached.
[[nodiscard]] std::vector<std::string> variables_of_servers();

// Some checks and messages apply only to applications. The default is `application`.
enum class LibraryUser { application, agent_of_application, command };
void set_library_user(LibraryUser user) noexcept;

// Waits until the releases in the background are confirmed, or have had as long as a release may
// take. Returns false after `limit`.
[[nodiscard]] bool wait_for_releases(std::chrono::milliseconds limit);
// Returns the limit for Lease::wait_for_background(). It grows only while a release is pending.
[[nodiscard]] std::chrono::milliseconds limit_for_exit(std::chrono::milliseconds usual);
// Stops the releases in the background, before an exit. It warns if a waiter may still be queued.
// Otherwise it returns true if there were any releases.
bool give_up_releases();

}  // namespace dexlock
