#include "cli/run/waiting.hpp"

#include <algorithm>
#include <atomic>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "cli/run/awaited_result.hpp"
#include "cli/run/outer_runs.hpp"
#include "cli/run/wait_display.hpp"
#include "cli/text/complain.hpp"
#include "client/api/async_calls.hpp"
#include "client/ops/failover_limits.hpp"

namespace dexlock {
namespace {

using LeaseResult = Result<std::unique_ptr<Lease>>;

// No descriptor, no thread, no memory left.
LeaseResult cannot_wait(const std::exception& error) {
  return fail(Errc::io, std::string("cannot wait for the lock: ") + error.what());
}

void request_lock(const RunOptions& options, AwaitedResult<std::unique_ptr<Lease>>& result,
                  const std::stop_token& stop) {
  const auto at_once = [](const std::function<void()>& call) { call(); };
  const auto done = [&result](LeaseResult lease) { result.set(std::move(lease)); };
  try {
    if (!options.any.empty()) {
      async_acquire_any(options.lease, names_asked_for(options), at_once, done, stop);
    } else if (!options.also.empty()) {
      async_acquire_all(options.lease, options.also, at_once, done, stop);
    } else {
      async_acquire_job(options.lease, options.job, at_once, done, stop);
    }
  } catch (const std::exception& error) {
    done(cannot_wait(error));
  }
}

WaitDisplay::Style style_of(const RunOptions& options) {
  using Style = WaitDisplay::Style;
  if (options.quiet || options.verbose) {
    return options.quiet ? Style::quiet : Style::verbose;
  }
  return options.job.once.empty() ? Style::normal : Style::expected;
}

}  // namespace

Acquired wait_for_lock(RunOptions& options, const CaughtSignals& signals) {
  WaitDisplay display(options.any.empty() ? options.lease.name : "any of the listed locks",
                      style_of(options));
  options.lease.on_wait = display.listener();
  if (options.job.waiting_max && !options.quiet) {
    options.lease.on_wait = [told = std::move(options.lease.on_wait),
                             warned = false](const Waiting& waiting) mutable {
      if (!waiting.queues && !std::exchange(warned, true)) {
        complain_at_once(
            "--waiting-max has no effect because SSH servers do not keep a queue unless dex-lock "
            "is installed on them");
      }
      told(waiting);
    };
  }
  // The listener may be called on the library's thread for as long as the request exists.
  const auto is_behind_holder = std::make_shared<std::atomic<bool>>(false);
  options.lease.on_wait = [is_behind_holder,
                           told = std::move(options.lease.on_wait)](const Waiting& waiting) {
    *is_behind_holder = !waiting.holders.empty() && !waiting.kept_out && !waiting.outage;
    told(waiting);
  };
  std::stop_source stop;
  std::string for_itself;  // the lock; written before the outcome is there
  // A pool can only wait for itself if enclosing runs hold all of its locks.
  const auto pool = options.any.empty() ? std::vector<std::string>() : names_asked_for(options);
  if (std::ranges::all_of(pool, is_held_by_outer_run)) {
    options.lease.on_wait = [&, sharing = options.lease.sharing,
                             told = std::move(options.lease.on_wait)](const Waiting& waiting) {
      if (waits_for_outer_run(waiting, sharing)) {
        for_itself = waiting.name;
        stop.request_stop();
      } else {
        told(waiting);
      }
    };
  }
  // Replacing the enclosing run would stop this one too. A plain wait detects the mistake instead.
  if ((options.job.replace || options.job.latest) && is_held_by_outer_run(options.lease.name)) {
    options.job.replace = options.job.latest = false;
    options.job.replaceable = true;
    options.job.order.reset();
  }
  AwaitedResult<std::unique_ptr<Lease>> result;
  ignore_limits_after_failover();
  request_lock(options, result, stop.get_token());
  const auto ended_by = display.wait_for(result.fd(), signals, stop);
  Acquired acquired{.lease = result.take(), .signal = ended_by};
  acquired.was_behind_holder =
      *is_behind_holder && !acquired.lease && acquired.lease.error().code == Errc::held_by_other;
  if (!for_itself.empty() && !acquired.lease) {
    acquired.is_deadlock = true;
    acquired.lease =
        fail(Errc::held_by_other, "lock " + for_itself +
                                      " is held by the enclosing dex-lock run, so waiting for it "
                                      "would deadlock; remove one of the two run commands");
  }
  return acquired;
}

}  // namespace dexlock
