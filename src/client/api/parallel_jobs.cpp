#include "client/api/parallel_jobs.hpp"

#include <algorithm>
#include <cerrno>
#include <string_view>

#include "base/fields.hpp"
#include "base/try.hpp"
#include "client/host/process_proof.hpp"
#include "client/host/state_file.hpp"
#include "client/ops/owner_operations.hpp"
#include "os/platform/clock.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kHoldingJob = "holds ";
constexpr std::string_view kLapsedJob = "lapsed ";
constexpr std::size_t kJobLinesMax = 10'000;

// A job that its script has not yet waited for is a zombie. A process that cannot be read is alive.
bool is_job_alive(const JobProcess& job) {
  const auto stat = read_process_stat(job.pid);
  return stat ? stat->start == job.start && !has_ended(*stat)
              : view_of_processes().probe(job.pid) != ESRCH;
}

std::optional<JobClaim> claim_after(std::string_view label, std::string_view line) {
  return line.starts_with(label) ? parse_job_claim(line.substr(label.size())) : std::nullopt;
}

// The servers would grant the lock to another job at any time, because it has the holder's ID. It
// must therefore wait here as long as another owner would.
bool may_still_work(const Saved& saved, Instant at) {
  const Holder* holder = saved.record ? saved.record->find(saved.client) : nullptr;
  const Nanoseconds stop = holder != nullptr ? holder->terms.stop : Nanoseconds();
  return may_have_work(saved) && elapsed_for_observer(saved.start, at) < saved.lease + stop;
}

}  // namespace

bool may_have_work(const Saved& saved) {
  return saved.token.value != 0 || (saved.record && saved.maybe_listed && !saved.place);
}

ParallelJobs::ParallelJobs(const OwnerState& state, const OwnerIdentity& owner)
    : call_(owner.call), script_(owner.pid), is_named_(owner.is_named) {
  if (is_named_) {
    return;
  }
  saved_ = state.load().value_or(Saved{});
  const std::string text = read_state_file(state.jobs_file()).value_or("");
  for (const std::string_view line : split_fields(text, '\n', kJobLinesMax).value_or(Fields())) {
    if (const auto holding = claim_after(kHoldingJob, line)) {
      claim_ = holding;
      surviving_ = surviving_claim(*holding, is_job_alive);
      shares_hold_ = shares_claim(call_, surviving_);
      is_in_force_ = may_still_work(saved_, now());
    } else if (const auto lapsed = claim_after(kLapsedJob, line);
               lapsed && surviving_claim(*lapsed, is_job_alive) == *lapsed) {
      if (shares_claim(call_, *lapsed)) {
        has_lapsed_ = true;
      } else {
        lapsed_.push_back(*lapsed);
      }
    }
  }
}

Result<ParallelJobs> ParallelJobs::take_turn(OwnerState& state, const OwnerIdentity& owner,
                                             std::chrono::milliseconds limit) {
  if (ParallelJobs early(state, owner); early.is_rival() && !early.has_lapsed()) {
    return early;
  }
  TRY(state.take_turn(limit));
  return ParallelJobs(state, owner);
}

// A bare `get-lock &` has no work of its own, so it acts for the holder however old it is. A bare
// release does not, because it may be the last command of a job that was refused.
bool ParallelJobs::is_rival() const {
  const bool is_bare = claim_ == surviving_ && call_.subshells == surviving_.subshells;
  return is_in_force_ && !shares_hold_ && !is_bare;
}

std::string ParallelJobs::holder_text() const {
  const pid_t holder = surviving_.subshells.empty() ? script_ : surviving_.subshells.back().pid;
  return "held by another job of this script (process " + std::to_string(holder) + ')';
}

Result<void> ParallelJobs::claim(const OwnerState& state) {
  // A hold without a claim belongs to the whole script.
  const bool is_renewal = has_token() && (!claim_ || (is_in_force_ && claim_ == surviving_));
  if (is_named_ || is_renewal) {
    return {};
  }
  // The loss of an expired hold is reported to the job that had it, and not to this one.
  const bool displaces = !may_release();
  if (displaces) {
    lapsed_.push_back(surviving_);
  }
  claim_ = claim_of_call(call_);
  TRY(save(state));
  return displaces ? state.save(given_up(saved_)) : Result<void>();
}

GetOutcome ParallelJobs::refuse(const OwnerState& state, Remarks& remarks) const {
  if (!has_lapsed_) {
    return {.reason = holder_text()};
  }
  forget_lapse(state);
  remarks.warnings.emplace_back(
      "lost: TIMEOUT expired before this call, and another job of this script has requested the "
      "lock since; call get-lock more often, or use a longer TIMEOUT. The next call will try to "
      "acquire the lock again");
  return {.reason = remarks.warnings.back()};
}

// A job that was refused releases as a matter of routine. A script that releases its job's hold
// would assume that the lock is free.
void ParallelJobs::keep_hold(const OwnerState& state, Remarks& remarks) const {
  forget_lapse(state);
  if (is_rival() && call_.subshells.size() < surviving_.subshells.size() &&
      std::equal(call_.subshells.begin(), call_.subshells.end(), surviving_.subshells.begin())) {
    remarks.warnings.push_back(
        "nothing released: the lock is " + holder_text() +
        " | release it there, or wait for that job to exit first; to share a hold between jobs, "
        "give them the same DEXLOCK_OWNER");
  }
}

void ParallelJobs::leave(const OwnerState& state) {
  if (claim_ && may_release() && state.load().value_or(Saved{}).token.value == 0) {
    claim_.reset();
    static_cast<void>(save(state));  // The claim has no effect without a hold.
  } else {
    forget_lapse(state);
  }
}

void ParallelJobs::forget_lapse(const OwnerState& state) const {
  if (has_lapsed_) {
    static_cast<void>(save(state));  // At worst, the loss is reported twice.
  }
}

Result<void> ParallelJobs::save(const OwnerState& state) const {
  std::string text;
  if (claim_) {
    append(text, kHoldingJob, job_claim_text(*claim_), '\n');
  }
  for (const JobClaim& lapsed : lapsed_) {
    append(text, kLapsedJob, job_claim_text(lapsed), '\n');
  }
  if (text.empty()) {
    state.jobs_file().remove();
    return {};
  }
  return write_state_file(state.jobs_file(), text);
}

}  // namespace dexlock
