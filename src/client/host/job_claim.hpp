// Decides which of a script's parallel jobs has its hold. A job is the script itself or one
// of its subshells. As with flock, the job that acquires a lock shares it only with the processes
// that it starts afterward.
//
// Threads: plain values and pure functions.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace dexlock {

struct JobProcess {
  pid_t pid{};
  std::uint64_t start{};  // See ProcessStat.
  friend bool operator==(const JobProcess&, const JobProcess&) = default;
};

// Both lists run from the script's child down to the call. A subshell may replace itself with its
// last command, so a call can be a process that was a subshell during an earlier call.
struct CallPath {
  std::vector<JobProcess> processes;  // This includes wrappers and the call itself.
  std::vector<JobProcess> subshells;
};

struct JobClaim {
  std::vector<JobProcess> subshells;  // The last one is the holder. Without any, the script is.
  JobProcess since;                   // The holder's older children do not share its hold.
  friend bool operator==(const JobClaim&, const JobClaim&) = default;
};

using IsJobAlive = std::function<bool(const JobProcess&)>;

// Returns the claim of a call that acquires the lock.
[[nodiscard]] JobClaim claim_of_call(const CallPath& call);
// If the holder has exited, its claim passes to the deepest of the subshells that is still alive.
[[nodiscard]] JobClaim surviving_claim(JobClaim claim, const IsJobAlive& is_alive);
[[nodiscard]] bool shares_claim(const CallPath& call, const JobClaim& claim);

[[nodiscard]] std::string job_claim_text(const JobClaim& claim);
[[nodiscard]] std::optional<JobClaim> parse_job_claim(std::string_view text);

}  // namespace dexlock
