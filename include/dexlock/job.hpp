// Jobs that agree with each other: one that is done once for its key, one that gives way to a newer
// one, a line that does not grow, and a holder that hears that somebody else wants the lock.
//
// Threads: any; calls with a `limit` block until they are done or it has passed.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "dexlock/api.hpp"
#include "dexlock/error.hpp"
#include "dexlock/lease.hpp"

namespace dexlock {

// Somebody asked whoever holds the lock to let it go.
struct Wanted {
  std::string who{};        // for people: user@host pid PID COMMAND
  std::string message{};    // empty: none
  bool replace = false;     // for work that is newer than the holder's
  std::uint64_t token = 0;  // of the latest holder then; a later one was not asked
  std::string answer{};     // of the holder; empty: none yet
};

struct JobOptions {
  // Done once, whoever comes for it: the key of the job, at most 100 bytes. Only for one lock that
  // is held alone.
  std::string once{};
  // Wait only while fewer wait already, or while the holder is dead. A waiter that was killed may
  // count for a few more seconds. SSH servers without dex-lock keep no queue and ignore this.
  std::optional<std::size_t> waiting_max{};
  // Asks whoever holds the lock to stop for this job, which is newer. Only for a lock that is held
  // alone, as the next; not with `once`, `waiting_max` or `try_once`.
  bool replace = false;
  // Waits no longer when somebody else asks to replace. Its holder does so by on_wanted.
  bool replaceable = false;
  // While it is held, each time that somebody asks. On the background thread: as on_lost.
  std::function<void(const Wanted&)> on_wanted{};
  // With `replace`, a number such as a build number. A job with a lower number than the latest one
  // recorded is superseded, even after that job has finished. Otherwise the later start wins.
  std::optional<std::uint64_t> order{};
  // With `replace` or `replaceable`, when the job started. The default is the time of the call.
  std::optional<std::chrono::steady_clock::time_point> started{};
  // This is never called, because a finished key stays finished.
  std::function<void(std::size_t)> on_keys_dropped{};
  // Supersedes older waiters as `replace` does, but lets the holder finish. It has the same
  // restrictions, and also takes `order` and `started`.
  bool latest = false;
};

// Lease::acquire() for a job. Errors: as there, and done_already, superseded, line_full.
DEXLOCK_API [[nodiscard]] Result<std::unique_ptr<Lease>> acquire_job(LeaseOptions lease,
                                                                     JobOptions job,
                                                                     std::stop_token stop = {});
DEXLOCK_API void async_acquire_job(LeaseOptions lease, JobOptions job, Executor executor,
                                   Lease::Acquired done, std::stop_token stop = {});

// The release of `lease`, that of a job with `once`, will store in the same change that the job is
// done. Without this call it is not, and the next one who comes for it tries. Then release() may
// also fail with lease_lost: the lock was taken away before, and the job may be done once more.
// Pass remaining() as the limit of release() to keep trying for as long as the lease lasts. The
// destructor does that too.
DEXLOCK_API void note_job_done(Lease& lease);

// Answers who wants the lock; the text is shown to whoever asks until somebody else does. Errors:
// as Lease::set_value().
DEXLOCK_API [[nodiscard]] Result<void> answer_wanted(Lease& lease, std::string text,
                                                     std::chrono::milliseconds limit);

// A job that is done once, and is done.
struct JobDone {
  std::string key;
  std::uint64_t token = 0;                     // of the holder that did it
  std::chrono::system_clock::time_point at{};  // by that holder's clock
  std::string who;
};

// A lock remembers all finished jobs, but it keeps details only for the latest 16.
struct JobList {
  std::vector<JobDone> latest;  // The newest job comes first.
  std::size_t older = 0;        // This counts the jobs without details, up to about 300.
};

// Returns the finished jobs, or only the job `key` if that is not empty. Errors: as read_value().
DEXLOCK_API [[nodiscard]] Result<JobList> list_jobs(
    const std::string& name, const std::string& key = {},
    std::chrono::milliseconds limit = std::chrono::seconds(10));

// From now on the job is not done. An empty key resets all jobs, and removes the schedule that
// `run --schedule` has stored. Errors: no_quorum, outcome_unknown, bad_config, bad_argument, io.
DEXLOCK_API [[nodiscard]] Result<void> forget_jobs(const std::string& name, const std::string& key);

struct AskOutcome {
  bool free = false;     // nobody who was asked holds the lock any more
  std::string holder;    // for people: who does now; empty: nobody did when this call came
  std::string answer;    // of who holds it still; empty: none, it may not listen
  std::string closed{};  // This says why a lock without a holder cannot be taken.
};

// Asks whoever holds the lock to let it go, and waits until it has, has answered, or `limit` is
// over. Nothing is taken from anybody. Errors: as forget_jobs().
DEXLOCK_API [[nodiscard]] Result<AskOutcome> ask_holder(const std::string& name,
                                                        const std::string& message,
                                                        std::chrono::milliseconds limit);

}  // namespace dexlock
