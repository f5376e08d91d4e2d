#include "client/admin/lock_survey.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "client/admin/known_locks.hpp"
#include "client/admin/present_group.hpp"
#include "client/admin/target_checks.hpp"
#include "lease/timing.hpp"
#include "lock/quorum.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// A plain-file store needs several seconds to list 100,000 locks.
constexpr QueryLimits kSurveyLimits{.answer = milliseconds(60'000),
                                    .connect = kPlanningLimits.connect};

// What a change takes at least, and for each lock: in a native store, in plain files.
constexpr milliseconds kPauseLeast{300};
constexpr std::chrono::microseconds kPausePerLock{30};
constexpr std::chrono::microseconds kPausePerFile{3'000};
constexpr std::chrono::microseconds kPausePerKilobyte{50};
constexpr std::chrono::microseconds kPausePerKilobyteOfFiles{1'000};

// Holders that the lost servers alone knew have the usual lease, or one like those that are known.
constexpr milliseconds kLeastWait{60'000};

milliseconds estimated_pause(const KnownLocks& locks, bool plain_files) {
  const auto for_locks = (plain_files ? kPausePerFile : kPausePerLock) * locks.names.size();
  const auto for_bytes =
      (plain_files ? kPausePerKilobyteOfFiles : kPausePerKilobyte) * (locks.bytes / 1000);
  return kPauseLeast + std::chrono::ceil<milliseconds>(for_locks + for_bytes);
}

// Every member is loaded afresh in the next epoch, so a change also repairs damaged records.
void plan_repairs(const BlockingQueries& present, const KnownLocks& locks, std::size_t readable,
                  std::size_t needed, ReconfigurationPlan& plan) {
  std::size_t repaired = 0;
  for (const auto& [name, servers] : locks.damaged_on) {
    const auto damaged = static_cast<std::size_t>(std::ranges::count_if(
        servers, [&locks](std::size_t server) { return !locks.unreadable.contains(server); }));
    if (readable < needed + damaged) {
      plan.to_freeze.push_back(name);
    } else {
      ++repaired;
    }
  }
  if (repaired > 0) {
    plan.notes.push_back(fmt::format(
        "locks that are damaged on some servers and will be restored from the others: {}",
        repaired));
  }
  for (const auto& [server, why] : locks.unreadable) {
    plan.notes.push_back(
        fmt::format("the locks on {} cannot be read ({})", present.server(server).shown, why));
  }
  plan.changes = plan.changes || (locks.has_damage && readable >= needed);
}

milliseconds wait_for_leases(const KnownLocks& locks, const ReconfigurationOptions& options) {
  const Nanoseconds unknown_holders =
      options.longest_timeout
          ? observation_time({.lease = *options.longest_timeout, .drift_ppm = kDriftPpm}, true,
                             kDriftPpm)
          : Nanoseconds(kLeastWait);
  return std::chrono::ceil<milliseconds>(std::max(unknown_holders, locks.longest_lease));
}

}  // namespace

Result<void> survey_locks(BlockingQueries& present, std::span<const std::size_t> voters,
                          const Group& group, BlockingQueries& target,
                          const ReconfigurationOptions& options, ReconfigurationPlan& plan) {
  present.set_limits(kSurveyLimits);
  KnownLocks locks = known_locks(present, voters, [&options](std::size_t done, std::size_t total) {
    if (options.on_progress) {
      options.on_progress(
          {.stage = ReconfigurationProgress::Stage::checking, .done = done, .total = total});
    }
  });
  const std::size_t needed = majority(options.from_minority ? voters.size() : group.members.size());
  const std::size_t readable = voters.size() - locks.unreadable.size();
  if (readable < needed && plan.changes) {
    std::string text =
        fmt::format("the locks can be read from only {1} of the current lock servers ({0} needed)",
                    needed, readable);
    for (const auto& [server, why] : locks.unreadable) {
      text += " | " + why;
    }
    return fail(Errc::no_quorum,
                text + " | nothing was changed; fix these servers, then run the command again");
  }
  plan_repairs(present, locks, readable, needed, plan);
  plan.locks = locks.names.size();
  plan.held = locks.held.size();
  plan.pause = estimated_pause(locks, uses_plain_files(target) || uses_plain_files(present));
  for (const auto& [name, holders] : locks.held) {
    // A holder renews every fifth of its lease.
    if (std::ranges::any_of(holders, [&plan](const Holder& holder) {
          return holder.terms.lease * 4 / 5 <= plan.pause;
        })) {
      plan.too_brief.push_back(name);
    }
  }
  if (auto fits = plan.changes ? check_capacity(target, locks) : Result<void>(); !fits) {
    return fits;
  }
  if (options.from_minority) {
    plan.wait = wait_for_leases(locks, options);
    plan.doubtful = std::move(locks.names);
  }
  return {};
}

}  // namespace dexlock
