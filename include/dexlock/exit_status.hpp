// What the commands tell by their exit status. One table: help, manual and tests read it.
//
// Threads: constants.
#pragma once

#include <array>
#include <string_view>

namespace dexlock {

enum class ExitStatus : int {
  ok = 0,
  not_held = 1,
  overdue = 2,
  unknown = 3,
  usage = 64,
  damaged = 74,
  unavailable = 75,
  not_permitted = 77,
  configuration = 78,
  line_full = 119,
  superseded = 120,
  lost = 121,
  lost_late = 122,
  ran_too_long = 123,
  not_acquired = 124,
  failed = 125,
  not_executable = 126,
  not_found = 127,
};

struct ExitStatusText {
  ExitStatus status;
  std::string_view commands;
  std::string_view meaning;
};

inline constexpr std::array kExitStatuses{
    ExitStatusText{ExitStatus::ok, "all except get-lock, run", "success"},
    ExitStatusText{ExitStatus::ok, "get-lock", "the lock is held"},
    ExitStatusText{ExitStatus::ok, "run", "success; run returns the exit status of its command"},
    ExitStatusText{ExitStatus::not_held, "get-lock", "the lock was not acquired, or it was lost"},
    ExitStatusText{ExitStatus::not_held, "release-lock",
                   "the lock servers did not confirm the release"},
    ExitStatusText{ExitStatus::not_held, "init-lock, status, list, show, history",
                   "too few lock servers are reachable"},
    ExitStatusText{ExitStatus::not_held, "remaining", "too little time is left"},
    ExitStatusText{ExitStatus::not_held,
                   "break, freeze, unfreeze, handover, prune, migrate, reconfigure, retire, "
                   "restored, database",
                   "the change was refused, or the lock servers did not confirm it"},
    ExitStatusText{ExitStatus::not_held, "doctor",
                   "a check failed, or too few lock servers are reachable"},
    ExitStatusText{ExitStatus::not_held, "failover",
                   "the action did not finish in time, or too few lock servers are reachable; for "
                   "failover run, another supervisor is already running on this host"},
    ExitStatusText{ExitStatus::not_held, "agent", "some locks could not be released on exit"},
    ExitStatusText{ExitStatus::not_held, "once", "the job is not done"},
    ExitStatusText{ExitStatus::not_held, "value", "no value is stored"},
    ExitStatusText{ExitStatus::not_held, "ask", "the lock is still held"},
    ExitStatusText{ExitStatus::not_held, "health",
                   "the lock server is unhealthy or does not respond"},
    ExitStatusText{ExitStatus::not_held, "check",
                   "with --all or --warnings: a run was missed or takes too long, a lock server is "
                   "down or cannot write, or a failover package is down"},
    ExitStatusText{ExitStatus::overdue, "check", "the job is overdue, or has never succeeded"},
    ExitStatusText{ExitStatus::unknown, "check",
                   "the state of the job is unknown, because of an outage or any other error"},
    ExitStatusText{
        ExitStatus::usage, "all except check",
        "the arguments are invalid, or you did not confirm the action; nothing was changed"},
    ExitStatusText{ExitStatus::damaged, "all except run, guard, check",
                   "a store is damaged, or a system call failed"},
    ExitStatusText{ExitStatus::unavailable, "once, value, ask, reserve, unreserve",
                   "too few lock servers are reachable; try again later"},
    ExitStatusText{ExitStatus::not_permitted, "all except run, guard, check, remaining",
                   "permission was denied, or the server's key or certificate is wrong"},
    ExitStatusText{ExitStatus::not_permitted, "remaining",
                   "permission was denied, or the run belongs to another user"},
    ExitStatusText{ExitStatus::configuration, "all except run, guard, check",
                   "the configuration is invalid"},
    ExitStatusText{ExitStatus::line_full, "run", "the queue is full (--waiting-max)"},
    ExitStatusText{ExitStatus::superseded, "run",
                   "a newer run with --replace or --latest took over; the command was stopped or "
                   "never started"},
    ExitStatusText{ExitStatus::lost, "run",
                   "the lock was lost; the command was stopped in time or never started"},
    ExitStatusText{ExitStatus::lost, "guard",
                   "the fencing token is stale; the command was not started"},
    ExitStatusText{ExitStatus::lost_late, "run",
                   "the lock was lost, and the command did not stop in time"},
    ExitStatusText{ExitStatus::ran_too_long, "run",
                   "the command ran longer than --max-run and was stopped"},
    ExitStatusText{ExitStatus::not_acquired, "run",
                   "the lock was not acquired in time, --try found it held, or too few lock "
                   "servers are reachable"},
    ExitStatusText{ExitStatus::not_acquired, "reserve",
                   "the lock was not reserved in time, or --try found it held or reserved"},
    ExitStatusText{ExitStatus::not_acquired, "guard",
                   "another guarded command is still running on the resource"},
    ExitStatusText{ExitStatus::failed, "run, guard",
                   "dex-lock itself failed; the reason is printed on stderr"},
    ExitStatusText{ExitStatus::not_executable, "run, guard", "the command could not be executed"},
    ExitStatusText{ExitStatus::not_found, "run, guard", "the command was not found"},
};

}  // namespace dexlock
