// What was seen or changed, as JSON: docs/reference/json.md.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>

#include "cli/jobs/job_state.hpp"
#include "cli/text/json_text.hpp"
#include "dexlock/inspection.hpp"
#include "dexlock/maintenance.hpp"

namespace dexlock {

inline constexpr int kJsonFormat = 1;

// The object of one command, with its format in it.
[[nodiscard]] JsonObject json_answer();

// A lock that no majority has returned is never reported as free.
[[nodiscard]] std::string json_of(const LockStatus& lock, const JobStates& jobs, bool is_confirmed);
[[nodiscard]] std::string json_of(const JobSnooze& snooze);
[[nodiscard]] std::string json_of(const ServerStatus& server);
[[nodiscard]] std::string json_of(const HoldStatus& hold, const LockStatus& lock = {});
[[nodiscard]] std::string json_of(const LockHolder& holder);
// Of a change of the lock `name`. Nothing: the call failed before there was anything to do.
[[nodiscard]] std::optional<std::string> json_of(const std::string& name,
                                                 const Result<ChangeOutcome>& outcome);

// Adds the mode, and the permits if there are any.
void add_sharing(JsonObject& object, const Sharing& sharing);
// Adds what is known of the group and the majority.
void add_group(JsonObject& object, const ServersStatus& servers);

// What `status`, `list` and `history` print.
[[nodiscard]] std::string json_answer(const ServersStatus& sight);
[[nodiscard]] std::string json_answer(const LocksStatus& sight, const JobStates& jobs);
// `lock` shows which of the current holders have crashed.
[[nodiscard]] std::string json_answer(const HistoryStatus& sight, const LockStatus& lock = {});

}  // namespace dexlock
