// The public functions for leases. They validate their arguments and start an operation on the
// shared engine.
#include "dexlock/lease.hpp"

#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>

#include "client/api/async_calls.hpp"
#include "client/api/blocking_lease.hpp"
#include "client/api/lease_source.hpp"
#include "client/api/shared_engine.hpp"
#include "client/engine/lock_driver.hpp"
#include "client/host/who_text.hpp"
#include "client/ops/lease_preparation.hpp"
#include "client/ops/read_record.hpp"
#include "client/ops/several_locks.hpp"
#include "client/ops/stored_value.hpp"
#include "dexlock/job.hpp"
#include "lock/escape.hpp"
#include "lock/fields.hpp"
#include "lock/lock_name.hpp"
#include "lock/try.hpp"
#include "platform/quiet_thread.hpp"
#include "system/mutex.hpp"
#include "system/of_this_process.hpp"

namespace dexlock {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kReadAgain{1};

struct LatestContext {
  Mutex mutex;
  std::string surroundings GUARDED_BY(mutex);
  Clock::time_point read_at GUARDED_BY(mutex);
  std::shared_ptr<const LeaseContext> context GUARDED_BY(mutex);
};

// What leads to the files. A program may change it between two locks.
std::string surroundings() {
  constexpr std::size_t kUsualBytes = 256;
  std::string all;
  all.reserve(kUsualBytes);
  append(all, ::geteuid());
  for (const char* name : {"DEXLOCK_CONF", "DEXLOCK_SERVERS", "DEXLOCK_LOCAL", "DEXLOCK_STATE",
                           "HOME", "XDG_CONFIG_HOME"}) {
    const char* value = std::getenv(name);
    append(all, value != nullptr ? "\n=" : "\n", value != nullptr ? value : "");
  }
  return all;
}

// Returns what every lease of this process begins with: the configuration, this user's paths, and
// the holder's name. It is cached for a second, so that a program which takes locks all the time
// need not ask the disk each time. It fails like ClientContext::load().
Result<std::shared_ptr<const LeaseContext>> lease_context() {
  auto& latest = of_this_process<LatestContext>();
  std::string present = surroundings();
  const auto now = Clock::now();
  {
    const MutexLock lock(latest.mutex);
    if (latest.context && latest.surroundings == present && now - latest.read_at < kReadAgain) {
      return latest.context;
    }
  }
  TRY_ASSIGN(auto client, ClientContext::load());
  auto context = std::make_shared<LeaseContext>(std::move(client),
                                                who_text(who_here(::getpid(), "")), nullptr);
  const MutexLock lock(latest.mutex);
  context->first_uses = latest.surroundings == present
                            ? latest.context->first_uses
                            : std::make_shared<std::atomic<std::size_t>>();
  latest.surroundings = std::move(present);
  latest.read_at = now;
  latest.context = context;
  return context;
}

using std::chrono::milliseconds;
using LeaseResult = Result<std::unique_ptr<Lease>>;

// What the texts of a lock have room for.
constexpr milliseconds kLongest{kSmallNumberMax};

Result<void> check_job(const LeaseOptions& options, const JobOptions& job) {
  const bool makes_way = job.replace || job.replaceable;
  if ((!job.once.empty() || makes_way) && options.sharing.mode != Sharing::Mode::exclusive) {
    return fail(Errc::bad_argument,
                "the 'once', 'replace' and 'replaceable' options require an exclusive lock");
  }
  if (job.replace && (!job.once.empty() || job.waiting_max || options.try_once)) {
    return fail(Errc::bad_argument,
                "the 'replace' option cannot be combined with 'once', 'waiting_max' or 'try_once'");
  }
  if (job.order && !job.replace) {
    return fail(Errc::bad_argument, "the 'order' option can only be used with 'replace'");
  }
  if (escaped_size(job.once) > kJobKeyBytesMax) {
    return fail(Errc::bad_argument,
                "the job key is too long: the limit is " + std::to_string(kJobKeyBytesMax) +
                    " bytes, and each byte outside A-Z a-z 0-9 . _ @ / + - counts as three");
  }
  return {};
}

Result<void> check_options(const LeaseOptions& options) {
  if (options.timeout < kShortestLease || options.timeout > kLongest) {
    return fail(Errc::bad_argument, "the timeout must be between 100 ms and 2^31 - 1 ms");
  }
  if (options.stop_timeout < milliseconds(0) || options.stop_timeout > kLongest) {
    return fail(Errc::bad_argument, "the stop timeout must be between 0 and 2^31 - 1 ms");
  }
  const Sharing& sharing = options.sharing;
  if (sharing.mode == Sharing::Mode::permits &&
      (sharing.permits == 0 || sharing.permits > sharing.of || sharing.of > kSmallNumberMax)) {
    return fail(Errc::bad_argument,
                "the number of permits must be between 1 and the semaphore's total");
  }
  if (options.fences && options.sharing.mode != Sharing::Mode::exclusive) {
    return fail(Errc::bad_argument,
                "the option fences (--fence-previous) requires an exclusive lock");
  }
  return {};
}

// Refuses the lock `name`, if one is given, where it would be a local lock by mistake.
Result<LeaseSource> shared_source(const std::string* name = nullptr) {
  TRY_ASSIGN(auto context, lease_context());
  TRY(name != nullptr ? context->client.admit(*name) : Result<void>());
  try {
    return LeaseSource{SharedEngine::of(context->client), context};
  } catch (const std::runtime_error& error) {  // no thread or descriptor to be had
    return fail(Errc::io, std::string("cannot request the lock: ") + error.what());
  }
}

Result<LeaseSource> source_for_one(const LeaseOptions& options, const JobOptions& job) {
  TRY(LockName::parse(options.name));
  TRY(check_options(options));
  TRY(check_job(options, job));
  return shared_source(&options.name);
}

Result<LeaseSource> source_for_any(const LeaseOptions& options,
                                   const std::vector<std::string>& names) {
  if (names.empty()) {
    return fail(Errc::bad_argument, "no lock name was given");
  }
  TRY(check_names(names));
  TRY(check_options(options));
  return shared_source();
}

Result<LeaseSource> source_for_all(const LeaseOptions& options,
                                   const std::vector<std::string>& names) {
  if (options.fences) {
    return fail(Errc::bad_argument,
                "the option fences (--fence-previous) cannot be used with several locks");
  }
  return source_for_any(options, names);
}

std::vector<std::string> with_name(std::vector<std::string> names, const std::string& name) {
  names.push_back(name);
  return names;
}

// The result is shared, because an executor may copy the function that it is given.
template <class T, class Handler>
Completion<T> through(Executor executor, Handler done) {
  return [executor = std::move(executor), done = std::move(done)](Result<T> result) {
    executor([done, shared = std::make_shared<Result<T>>(std::move(result))] {
      done(std::move(*shared));
    });
  };
}

}  // namespace

LeaseResult Lease::acquire(LeaseOptions options, std::stop_token stop) {
  return acquire_job(std::move(options), {}, std::move(stop));
}

LeaseResult Lease::try_acquire(LeaseOptions options) {
  options.try_once = true;
  return acquire(std::move(options));
}

LeaseResult acquire_job(LeaseOptions lease, JobOptions job, std::stop_token stop) {
  TRY_ASSIGN(const auto source, source_for_one(lease, job));
  return source.acquire(std::move(lease), std::move(job), stop);
}

LeaseResult Lease::acquire_all(LeaseOptions options, const std::vector<std::string>& also,
                               std::stop_token stop) {
  if (also.empty()) {
    return acquire(std::move(options), std::move(stop));
  }
  const auto names = with_name(also, options.name);
  TRY_ASSIGN(const auto source, source_for_all(options, names));
  return wait_outside_callback<LeasePointer>(*source.engine, [&](auto done) {
    source.start_acquire_all(std::move(options), names, stop, std::move(done));
  });
}

LeaseResult Lease::acquire_any(LeaseOptions options, const std::vector<std::string>& names,
                               std::stop_token stop) {
  TRY_ASSIGN(const auto source, source_for_any(options, names));
  return wait_outside_callback<LeasePointer>(*source.engine, [&](auto done) {
    source.start_acquire_any(std::move(options), names, stop, std::move(done));
  });
}

void Lease::async_acquire(LeaseOptions options, Executor executor, Acquired done,
                          std::stop_token stop) {
  async_acquire_job(std::move(options), {}, std::move(executor), std::move(done), std::move(stop));
}

void async_acquire_job(LeaseOptions options, JobOptions job, Executor executor,
                       Lease::Acquired done, std::stop_token stop) {
  auto report = through<LeasePointer>(std::move(executor), std::move(done));
  if (const auto source = source_for_one(options, job)) {
    source->start_acquire(std::move(options), std::move(job), stop, std::move(report));
  } else {
    report(std::unexpected(source.error()));
  }
}

void async_acquire_all(LeaseOptions options, const std::vector<std::string>& also,
                       Executor executor, Lease::Acquired done, std::stop_token stop) {
  auto report = through<LeasePointer>(std::move(executor), std::move(done));
  auto names = with_name(also, options.name);
  if (const auto source = source_for_all(options, names)) {
    source->start_acquire_all(std::move(options), std::move(names), std::move(stop),
                              std::move(report));
  } else {
    report(std::unexpected(source.error()));
  }
}

void async_acquire_any(LeaseOptions options, const std::vector<std::string>& names,
                       Executor executor, Lease::Acquired done, std::stop_token stop) {
  auto report = through<LeasePointer>(std::move(executor), std::move(done));
  if (const auto source = source_for_any(options, names)) {
    source->start_acquire_any(std::move(options), names, std::move(stop), std::move(report));
  } else {
    report(std::unexpected(source.error()));
  }
}

void Lease::async_release(std::unique_ptr<Lease> lease, milliseconds limit, Executor executor,
                          std::function<void(Result<void>)> done) {
  const auto owned = std::make_shared<std::unique_ptr<Lease>>(std::move(lease));
  const auto finish = [owned, report = through<void>(std::move(executor), std::move(done))](
                          const Result<void>& released) {
    owned->reset();
    report(released);
  };
  if (auto* ours = dynamic_cast<AsyncLease*>(owned->get())) {
    ours->start_release(limit, finish);
    return;
  }
  // A program's own subclass of Lease has only the blocking function.
  start_quiet_thread([owned, limit, finish] { finish((*owned)->release(limit)); }).detach();
}

void async_set_value(Lease& lease, std::string text, milliseconds limit, Executor executor,
                     ResultHandler done) {
  dynamic_cast<AsyncLease&>(lease).start_set_value(
      std::move(text), limit, through<void>(std::move(executor), std::move(done)));
}

void async_fenced(Lease& lease, milliseconds limit, Executor executor, ResultHandler done) {
  dynamic_cast<AsyncLease&>(lease).start_fenced(
      limit, through<void>(std::move(executor), std::move(done)));
}

void async_answer_wanted(Lease& lease, std::string text, milliseconds limit, Executor executor,
                         ResultHandler done) {
  dynamic_cast<AsyncLease&>(lease).start_answer(
      std::move(text), limit, through<void>(std::move(executor), std::move(done)));
}

void async_read_value(const std::string& name, milliseconds limit, Executor executor,
                      std::function<void(Result<std::optional<StoredValue>>)> done) {
  auto report = through<std::optional<StoredValue>>(std::move(executor), std::move(done));
  const auto parsed = LockName::parse(name);
  const auto source = parsed ? shared_source(&name) : std::unexpected(parsed.error());
  if (!source) {
    report(std::unexpected(source.error()));
    return;
  }
  start_detached<Record>(
      source->engine,
      [name, limit](Engine& engine, Completion<Record> finished) {
        return start_read(engine, name, limit, std::move(finished));
      },
      [report = std::move(report)](const Result<Record>& record) {
        if (record) {
          report(stored_value(*record));
        } else {
          report(std::unexpected(record.error()));
        }
      });
}

void abandon_lease(std::unique_ptr<Lease> lease) {
  if (auto* ours = dynamic_cast<AsyncLease*>(lease.get())) {
    ours->abandon();
  }
  lease.reset();
}

void note_job_done(Lease& lease) {
  if (auto* ours = dynamic_cast<AsyncLease*>(&lease)) {
    ours->note_job_done();
  }
}

Result<void> answer_wanted(Lease& lease, std::string text, milliseconds limit) {
  auto* ours = dynamic_cast<BlockingLease*>(&lease);
  return ours != nullptr
             ? ours->answer(std::move(text), limit)
             : fail(Errc::bad_argument, "answer_wanted() needs a lease on a single lock");
}

bool Lease::wait_for_background(milliseconds limit) { return SharedEngine::wait_for_none(limit); }

}  // namespace dexlock
