// The public functions for leases. They validate their arguments and start an operation on the
// shared engine.
#include "dexlock/lease.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "base/escape.hpp"
#include "base/invariant.hpp"
#include "base/try.hpp"
#include "client/api/admission.hpp"
#include "client/api/async_calls.hpp"
#include "client/api/enclosing_holds.hpp"
#include "client/api/shared_engine.hpp"
#include "client/api/shared_source.hpp"
#include "client/api/unfinished_engines.hpp"
#include "client/engine/lock_driver.hpp"
#include "client/host/who_text.hpp"
#include "client/ops/several_locks.hpp"
#include "client/ops/stored_value.hpp"
#include "dexlock/job.hpp"
#include "dexlock/outcome.hpp"
#include "os/platform/quiet_thread.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using LeaseResult = Result<std::unique_ptr<Lease>>;

Result<void> check_job(const LeaseOptions& options, const JobOptions& job) {
  const bool makes_way = job.replace || job.replaceable;
  if (job.latest && (options.sharing.mode != Sharing::Mode::exclusive || job.replace ||
                     !job.once.empty() || job.waiting_max || options.try_once)) {
    return fail(Errc::bad_argument,
                "the 'latest' option requires an exclusive lock, and cannot be combined with "
                "'replace', 'once', 'waiting_max' or 'try_once'");
  }
  if ((!job.once.empty() || makes_way) && options.sharing.mode != Sharing::Mode::exclusive) {
    return fail(Errc::bad_argument,
                "the 'once', 'replace' and 'replaceable' options require an exclusive lock");
  }
  if (job.replace && (!job.once.empty() || job.waiting_max || options.try_once)) {
    return fail(Errc::bad_argument,
                "the 'replace' option cannot be combined with 'once', 'waiting_max' or 'try_once'");
  }
  if (job.order && !job.replace && !job.latest) {
    return fail(Errc::bad_argument,
                "the 'order' option can only be used with 'replace' or 'latest'");
  }
  if (escaped_size(job.once) > kJobKeyBytesMax) {
    return fail(Errc::bad_argument,
                "the job key is too long: the limit is " + std::to_string(kJobKeyBytesMax) +
                    " bytes, and each byte outside A-Z a-z 0-9 . _ @ / + - counts as three");
  }
  return {};
}

Result<LeaseSource> source_for_one(const LeaseOptions& options, const JobOptions& job,
                                   const Client& client) {
  TRY(LockName::parse(options.name));
  TRY(check_lease_options(options));
  TRY(check_job(options, job));
  TRY_ASSIGN(auto source, shared_source(client));
  TRY(admit_request(source.context->client));
  return source;
}

Result<LeaseSource> source_for_any(const LeaseOptions& options,
                                   const std::vector<std::string>& names, const Client& client) {
  if (names.empty()) {
    return fail(Errc::bad_argument, "no lock name was given");
  }
  TRY(check_names(names));
  TRY(check_lease_options(options));
  return shared_source(client);
}

Result<LeaseSource> source_for_all(const LeaseOptions& options,
                                   const std::vector<std::string>& names, const Client& client) {
  if (options.fences) {
    return fail(Errc::bad_argument,
                "the option fences (--fence-previous) cannot be used with several locks");
  }
  return source_for_any(options, names, client);
}

std::vector<std::string> with_name(std::vector<std::string> names, const std::string& name) {
  names.push_back(name);
  return names;
}

// The thread's later requests for the same shared locks count as nested in this lease.
LeaseResult held_by_this_thread(Result<LeasePointer> lease, Sharing::Mode mode) {
  if (lease && mode == Sharing::Mode::shared) {
    const auto tokens = (*lease)->tokens();
    (*lease)->attach(std::make_shared<ThreadHolds>(NamedTokens(tokens.begin(), tokens.end())));
  }
  return lease;
}

}  // namespace

LeaseResult Client::try_acquire(LeaseOptions options, JobOptions job) const {
  options.try_once = true;
  return acquire(std::move(options), std::move(job));
}

LeaseResult Client::acquire(LeaseOptions options, JobOptions job, std::stop_token stop) const {
  TRY_ASSIGN(const auto source, source_for_one(options, job, *this));
  const Sharing::Mode mode = options.sharing.mode;
  return held_by_this_thread(source.acquire(std::move(options), std::move(job), stop), mode);
}

LeaseResult Client::acquire_all(LeaseOptions options, const std::vector<std::string>& also,
                                std::stop_token stop) const {
  if (also.empty()) {
    return acquire(std::move(options), {}, std::move(stop));
  }
  const auto names = with_name(also, options.name);
  TRY_ASSIGN(const auto source, source_for_all(options, names, *this));
  const Sharing::Mode mode = options.sharing.mode;
  const auto start = [&](auto done) {
    source.start_acquire_all(std::move(options), names, stop, std::move(done));
  };
  return held_by_this_thread(wait_outside_callback<LeasePointer>(*source.engine, start), mode);
}

LeaseResult Client::acquire_any(LeaseOptions options, const std::vector<std::string>& names,
                                std::stop_token stop) const {
  TRY_ASSIGN(const auto source, source_for_any(options, names, *this));
  const Sharing::Mode mode = options.sharing.mode;
  const auto start = [&](auto done) {
    source.start_acquire_any(std::move(options), names, stop, std::move(done));
  };
  return held_by_this_thread(wait_outside_callback<LeasePointer>(*source.engine, start), mode);
}

void Client::async_acquire(LeaseOptions options, Executor executor, Lease::Acquired done,
                           std::stop_token stop) const {
  async_acquire(std::move(options), {}, std::move(executor), std::move(done), std::move(stop));
}

void Client::async_acquire(LeaseOptions options, JobOptions job, Executor executor,
                           Lease::Acquired done, std::stop_token stop) const {
  auto report = through<LeasePointer>(std::move(executor), std::move(done));
  if (const auto source = source_for_one(options, job, *this)) {
    source->start_acquire(std::move(options), std::move(job), stop, std::move(report));
  } else {
    report(std::unexpected(source.error()));
  }
}

void Client::async_acquire_all(LeaseOptions options, const std::vector<std::string>& also,
                               Executor executor, Lease::Acquired done,
                               std::stop_token stop) const {
  if (also.empty()) {
    async_acquire(std::move(options), std::move(executor), std::move(done), std::move(stop));
    return;
  }
  auto report = through<LeasePointer>(std::move(executor), std::move(done));
  auto names = with_name(also, options.name);
  if (const auto source = source_for_all(options, names, *this)) {
    source->start_acquire_all(std::move(options), std::move(names), std::move(stop),
                              std::move(report));
  } else {
    report(std::unexpected(source.error()));
  }
}

void Client::async_acquire_any(LeaseOptions options, const std::vector<std::string>& names,
                               Executor executor, Lease::Acquired done,
                               std::stop_token stop) const {
  auto report = through<LeasePointer>(std::move(executor), std::move(done));
  if (const auto source = source_for_any(options, names, *this)) {
    source->start_acquire_any(std::move(options), names, std::move(stop), std::move(report));
  } else {
    report(std::unexpected(source.error()));
  }
}

void Lease::async_release(std::unique_ptr<Lease> lease, milliseconds limit, Executor executor,
                          std::function<void(Result<void>)> done) {
  async_release_lease(std::move(lease), limit, std::move(executor), std::move(done));
}

void async_release_lease(std::unique_ptr<Lease> lease, TimeLimit limit, Executor executor,
                         ResultHandler done) {
  const auto owned = std::make_shared<std::unique_ptr<Lease>>(std::move(lease));
  const auto finish = [owned, report = through<void>(std::move(executor), std::move(done))](
                          const Result<void>& released) {
    owned->reset();
    report(released);
  };
  if (auto* ours = library_lease(owned->get())) {
    ours->start_release(limit, finish);
    return;
  }
  // A program's own subclass of Lease has only the blocking function.
  start_quiet_thread([owned, limit, finish] { finish((*owned)->release(limit.least)); }).detach();
}

static AsyncLease& own_lease(Lease& lease) {
  INVARIANT(library_lease(&lease) != nullptr);
  return *library_lease(&lease);
}

void async_set_value(Lease& lease, std::string text, TimeLimit limit, Executor executor,
                     ResultHandler done) {
  own_lease(lease).start_set_value(std::move(text), limit,
                                   through<void>(std::move(executor), std::move(done)));
}

void async_fenced(Lease& lease, TimeLimit limit, Executor executor, ResultHandler done) {
  own_lease(lease).start_fenced(limit, through<void>(std::move(executor), std::move(done)));
}

void async_answer_wanted(Lease& lease, std::string text, TimeLimit limit, Executor executor,
                         ResultHandler done) {
  own_lease(lease).start_answer(std::move(text), limit,
                                through<void>(std::move(executor), std::move(done)));
}

void abandon_lease(std::unique_ptr<Lease> lease) {
  if (auto* ours = library_lease(lease.get())) {
    ours->abandon();
  }
  lease.reset();
}

void note_job_done(Lease& lease) {
  if (auto* ours = library_lease(&lease)) {
    ours->note_job_done();
  }
}

void note_outcome(Lease& lease, const JobOutcome& outcome) {
  if (auto* ours = library_lease(&lease)) {
    JobOutcome complete = outcome;
    complete.host = outcome.host.empty() ? system_host_name() : outcome.host;
    ours->note_outcome(complete);
  }
}

Result<void> answer_wanted(Lease& lease, std::string text, milliseconds limit) {
  auto* ours = library_lease(&lease);
  return ours != nullptr
             ? ours->answer(std::move(text), limit)
             : fail(Errc::bad_argument, "answer_wanted() needs a lease on a single lock");
}

bool Lease::wait_for_background(milliseconds limit) {
  const auto began = std::chrono::steady_clock::now();
  if (wait_for_pending_releases(limit) == PendingReleases::State::awaited) {
    return false;
  }
  drop_pending_releases();
  const auto used = std::chrono::floor<milliseconds>(std::chrono::steady_clock::now() - began);
  return SharedEngine::wait_for_none(limit - std::min(used, limit));
}

}  // namespace dexlock
