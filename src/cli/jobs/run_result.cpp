#include "cli/jobs/run_result.hpp"

#include <algorithm>

#include "dexlock/exit_status.hpp"

namespace dexlock {

RunResult result_of_hold(const HoldStatus& hold, const LockStatus& lock) {
  if (hold.outcome) {
    return result_of_outcome(*hold.outcome);
  }
  const auto holder = std::ranges::find(lock.holders, hold.token, &HolderStatus::token);
  return holder != lock.holders.end() && holder->lapsed ? RunResult::crashed
                                                        : result_of_departure(hold.how);
}

bool has_stored_outcome(const HolderStatus& holder, const LockStatus& lock) {
  return lock.last_run && lock.last_run->token == holder.token;
}

const HolderStatus* unexpired_holder(const LockStatus& lock) {
  const HolderStatus* newest = nullptr;
  for (const HolderStatus& holder : lock.holders) {
    if (!holder.lapsed && !has_stored_outcome(holder, lock) &&
        (newest == nullptr || holder.token > newest->token)) {
      newest = &holder;
    }
  }
  return newest;
}

std::string_view run_word(RunResult result) {
  switch (result) {
    case RunResult::succeeded:
      return "succeeded";
    case RunResult::failed:
      return "failed";
    case RunResult::crashed:
      return "crashed";
    case RunResult::broken:
      return "broken";
    case RunResult::none:
      break;
  }
  return "";
}

std::string_view run_word(const JobOutcome& outcome) {
  return !outcome.succeeded && outcome.exit_status == 0 ? "interrupted"
                                                        : run_word(result_of_outcome(outcome));
}

std::string exit_status_hint(const JobOutcome& outcome) {
  // A command can also exit with this status by itself, as xargs does.
  return !outcome.succeeded && outcome.exit_status == static_cast<int>(ExitStatus::ran_too_long)
             ? " (possibly stopped by --max-run)"
             : "";
}

}  // namespace dexlock
