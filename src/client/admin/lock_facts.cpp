#include "client/admin/lock_facts.hpp"

#include <algorithm>
#include <utility>

#include "protocol/record/job_client.hpp"

namespace dexlock {

RunResult result_of_outcome(const JobOutcome& outcome) {
  return outcome.succeeded ? RunResult::succeeded : RunResult::failed;
}

RunResult result_of_logged_run(const LoggedRun& run) {
  if (run.how != EndKind::released) {
    return run.how == EndKind::broken ? RunResult::broken : RunResult::crashed;
  }
  return run.has_succeeded ? RunResult::succeeded : RunResult::failed;
}

RunResult result_of_departure(const std::string& how) {
  return how == "expired"  ? RunResult::crashed
         : how == "broken" ? RunResult::broken
                           : RunResult::none;
}

EndedRun latest_ended_run(const LockStatus& lock, const JobFacts& facts) {
  // A run of the job has a key or a recorded start.
  const bool knows_command = facts.schedule && !facts.schedule->command_digest.empty();
  const auto is_other = [&](const LoggedRun& run) {
    return knows_command && run.job.empty() && !run.start;
  };
  EndedRun latest;
  const auto consider = [&](RunResult result, std::uint64_t token, const std::string& who) {
    if (result != RunResult::none && token > latest.token) {
      latest = {result, token, who};
    }
  };
  if (const auto& run = lock.last_run) {
    latest = {result_of_outcome(run->outcome), run->token};
  }
  if (const auto& last = lock.last) {
    const auto logged = std::ranges::find(facts.log, last->token, &LoggedRun::token);
    if (logged == facts.log.end() || !is_other(*logged)) {
      consider(result_of_departure(last->how), last->token, last->who);
    }
  }
  for (const LoggedRun& run : facts.log) {
    if (run.how != EndKind::released && !is_other(run)) {
      consider(result_of_logged_run(run), run.token, run.host);
    }
  }
  for (const HolderStatus& holder : lock.holders) {
    const auto run = facts.runs.find(holder.token);
    if (holder.lapsed && !holder.is_stand_in &&
        (!knows_command || run == facts.runs.end() || run->second.start ||
         !job_tag_of(run->second.client).empty())) {
      consider(RunResult::crashed, holder.token, holder.who);
    }
  }
  return latest;
}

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
    if (!holder.lapsed && !holder.is_stand_in && !has_stored_outcome(holder, lock) &&
        (newest == nullptr || holder.token > newest->token)) {
      newest = &holder;
    }
  }
  return newest;
}

bool is_confirmed(const OneLockStatus& reading) {
  const auto copies = std::ranges::count_if(
      reading.on_server, [](const LockOnServer& server) { return server.lock.has_value(); });
  return reading.servers.has_majority() && std::cmp_greater_equal(copies, reading.servers.majority);
}

}  // namespace dexlock
