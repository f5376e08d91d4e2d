#include "client/host/job_claim.hpp"

#include <algorithm>
#include <cstdlib>
#include <limits>

#include "base/fields.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kClaimProcessesMax = 1'024;
// Linux has at least twice this many process IDs, and uses far fewer within one clock tick.
constexpr pid_t kPidWrapDistance = 16'384;

// Start times are coarse, so the order of the IDs decides within one tick.
bool was_started_before(const JobProcess& one, const JobProcess& other) {
  if (one.start != other.start) {
    return one.start < other.start;
  }
  const bool has_wrapped = std::abs(one.pid - other.pid) > kPidWrapDistance;
  return has_wrapped ? one.pid > other.pid : one.pid < other.pid;
}

// Returns the holder's child that leads to the call. The result is the holder if it makes the call
// itself, and nothing if the call does not descend from it.
std::optional<JobProcess> branch_below(const CallPath& call,
                                       const std::vector<JobProcess>& subshells) {
  auto at = call.processes.begin();
  if (!subshells.empty()) {
    at = std::ranges::find(call.processes, subshells.back());
    if (at != call.processes.end() && at + 1 != call.processes.end()) {
      ++at;
    }
  }
  return at == call.processes.end() ? std::nullopt : std::optional(*at);
}

}  // namespace

JobClaim claim_of_call(const CallPath& call) {
  return {call.subshells, branch_below(call, call.subshells).value_or(JobProcess{})};
}

JobClaim surviving_claim(JobClaim claim, const IsJobAlive& is_alive) {
  while (!claim.subshells.empty() && !is_alive(claim.subshells.back())) {
    claim.since = claim.subshells.back();
    claim.subshells.pop_back();
  }
  return claim;
}

bool shares_claim(const CallPath& call, const JobClaim& claim) {
  const auto branch = branch_below(call, claim.subshells);
  if (!branch) {
    return claim.subshells.empty();  // The script has replaced itself with the call.
  }
  return (!claim.subshells.empty() && *branch == claim.subshells.back()) ||
         !was_started_before(*branch, claim.since);
}

std::string job_claim_text(const JobClaim& claim) {
  std::string text;
  for (const JobProcess& subshell : claim.subshells) {
    append(text, subshell.pid, '-', subshell.start, ' ');
  }
  append(text, claim.since.pid, '-', claim.since.start);
  return text;
}

std::optional<JobClaim> parse_job_claim(std::string_view text) {
  const auto words = split_fields(text, ' ', kClaimProcessesMax);
  if (!words) {
    return std::nullopt;
  }
  JobClaim claim;
  for (std::string_view word : *words) {
    const auto pid = take_number(word, kSmallNumberMax);
    const auto start = word.starts_with('-')
                           ? parse_number(word.substr(1), std::numeric_limits<std::uint64_t>::max())
                           : std::nullopt;
    if (!pid || !start) {
      return std::nullopt;
    }
    claim.subshells.push_back({static_cast<pid_t>(*pid), *start});
  }
  claim.since = claim.subshells.back();
  claim.subshells.pop_back();
  return claim;
}

}  // namespace dexlock
