#include "failover/guard_watch.hpp"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <limits>
#include <string_view>
#include <utility>

#include "base/fields.hpp"
#include "failover/command_runner.hpp"
#include "failover/event_log.hpp"
#include "failover/package_tree.hpp"
#include "failover/rules/emergency_stop.hpp"
#include "failover/rules/package_records.hpp"
#include "failover/rules/stops_due.hpp"
#include "failover/saying.hpp"
#include "os/environment.hpp"
#include "os/own_helpers.hpp"
#include "os/platform/clock.hpp"
#include "os/process/process_tree.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr milliseconds kPatienceMax{10'000};  // with a guard that was there before
constexpr milliseconds kAliveEvery{1'000};
constexpr milliseconds kHung{500};  // past the moment at which it has to act

std::string number_of(const GuardTrace& trace) {
  const auto from = trace.mark.find('=') + 1;
  return trace.mark.substr(from, trace.mark.find('.', from) - from);
}

// Blocks until the stop is over, and returns its error.
std::string run_emergency_stop(const Will& will, std::vector<std::string> environment,
                               nanoseconds kill_at, const PackageTree& tree, Children& children) {
  EmergencyStop stop(will, std::move(environment), kill_at);
  CommandRunner commands(tree, children);
  const Instant began = now();
  while (true) {
    if (const auto end = commands.take_end()) {
      stop.on_command_ended(*end, boot_time());
    }
    const Instant present = now();
    const nanoseconds lag = elapsed_for_holder(began, present) - (present.boot - began.boot);
    stop.correct_kill_time(kill_at - lag);
    while (const auto action = stop.next(boot_time())) {
      if (const auto swept = commands.perform(*action)) {
        stop.on_swept(*swept, boot_time());
      }
    }
    if (stop.is_over()) {
      return stop.error();
    }
    std::vector<pollfd> watched;
    for (const int fd : commands.fds()) {
      watched.push_back({.fd = fd, .events = POLLIN, .revents = 0});
    }
    const auto left = std::chrono::ceil<milliseconds>(
        stop.wake_time().value_or(commands.wake_time()) - boot_time());
    ::poll(watched.data(), watched.size(),
           static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, 1'000)));
  }
}

}  // namespace

Result<void> GuardWatch::open(const PackageSettings& settings) {
  const milliseconds patience = std::min(kPatienceMax, settings.timeout / 2);
  const auto call = [&] {
    return GuardLink::open(directory_, program_, std::string(kTalkVersion), patience,
                           [&] { return end_left(settings, "has exited"); });
  };
  left_.reset();
  auto opened = call();
  if (!opened && opened.error().code == Errc::held_by_other && read_trace(directory_)) {
    if (const auto ended = end_left(settings, "is not responding"); !ended) {
      return ended;
    }
    opened = call();
  }
  if (!opened) {
    return fail(Errc::io, opened.error().text);
  }
  link_ = std::move(*opened);
  if (link_->greeting().version != kTalkVersion) {
    return fail(
        Errc::io,
        "the guard process for " + settings.name +
            " is running a different version of dex-lock; it will stop the package and exit when "
            "the package's timeout expires; start the supervisor again after that");
  }
  lease_ = link_->greeting().lease;
  const ReadFailures failures;
  if (auto trace = read_trace(directory_)) {
    will_.stop = std::move(trace->stop);
  } else if (failures.any() && lease_.token != 0) {
    return fail(Errc::io, directory_.native() + ": cannot read how to stop the package: " +
                              ReadFailures::reason() + "; check this host's memory and open files");
  }
  return tell_settings(settings, Up::yes);
}

// Nobody can say how much of the lease is left: the package is stopped at once.
Result<void> GuardWatch::end_left(const PackageSettings& settings, const std::string& why) {
  const ReadFailures failures;
  const auto trace = read_trace(directory_);
  auto heads = trace ? processes_of(*trace) : std::vector<ProcessStat>{};
  if (failures.any()) {
    return fail(Errc::io, settings.name +
                              ": cannot check whether an earlier guard has left the package "
                              "running: " +
                              ReadFailures::reason() + "; check this host's memory and open files");
  }
  if (!trace) {
    return {};
  }
  if (!kill_guard(*trace)) {
    return fail(Errc::io, settings.name + ": the package's guard (process " + number_of(*trace) +
                              ") cannot be killed, even with SIGKILL; reboot this host");
  }
  say(settings.name + ": the package's guard " + why + "; stopping the package");
  will_.stop = trace->stop;
  take_will(settings, Up::yes);
  lease_ = {};
  left_ = stop_left(*trace, std::move(heads), boot_time() + settings.stop_timeout);
  if (failures.any() && !left_->empty()) {
    return fail(Errc::io,
                settings.name + ": cannot confirm that the package has stopped: " + *left_);
  }
  forget_left();
  return {};
}

Result<void> GuardWatch::tell_settings(const PackageSettings& settings, Up up) {
  take_will(settings, up);
  tell({"lease", std::to_string(settings.timeout.count()),
        std::to_string(settings.stop_timeout.count()), lock_,
        "failover " + settings.name + " on " + host_, settings.watchdog});
  return hand_over_will();
}

Result<void> GuardWatch::learn(const std::vector<PackageStep>& stops) {
  bool is_new = false;
  for (PackageStep& step : will_.stop) {
    if (const PackageStep* const same = same_stop(stops, step)) {
      is_new = std::exchange(step.idle, same->idle) != same->idle || is_new;
    }
  }
  return is_new ? hand_over_will() : Result<void>();
}

// To the guard, and to supervisors that come later.
Result<void> GuardWatch::hand_over_will() const {
  tell(words_of(will_));
  const GuardGreeting& greeting = link_->greeting();
  return leave_trace(directory_, {greeting.mark, greeting.group, will_.stop});
}

void GuardWatch::take_will(const PackageSettings& settings, Up up) {
  lock_ = lock_of(settings.name);
  std::vector<PackageStep> now = steps_of(settings, Verb::stop);
  will_ = {.stop = up == Up::yes ? stops_due(will_.stop, now) : std::move(now),
           .fence = fence(settings)};
}

std::optional<PackageStep> GuardWatch::fence(const PackageSettings& settings) const {
  if (settings.fence.empty()) {
    return std::nullopt;
  }
  return PackageStep{.label = "fence",
                     .words = shell_words(settings.fence),
                     .settings = {"DEXLOCK_PACKAGE=" + settings.name, "DEXLOCK_HOST=" + host_},
                     .limit = settings.stop_timeout};
}

void GuardWatch::tell_alive() {
  if (boot_time() - told_alive_ >= kAliveEvery) {
    told_alive_ = boot_time();
    tell({"alive"});
  }
}

Heard GuardWatch::hear(Words& words) {
  const Heard heard = link_->hear(words);
  if (heard != Heard::message) {
    return heard;
  }
  if (words.front() == "granted") {
    // Without a start that is known it would count as begun long ago.
    lease_ = read_lease(words, 1).value_or(HeldLease{});
  } else if (words.front() == "term" && words.size() == 2) {
    const auto at = parse_number(words[1], std::numeric_limits<std::int64_t>::max());
    lease_.term = nanoseconds(static_cast<std::int64_t>(at.value_or(0)));
  }
  return heard;
}

nanoseconds GuardWatch::late_at() const { return lease_.term + lease_.signal_at + kHung; }

bool GuardWatch::is_late() const { return boot_time() >= late_at(); }

std::string GuardWatch::stop_package() {
  link_->wait_for_end();  // what it leaves has its heir then
  const ReadFailures failures;
  auto trouble = stop_left({link_->greeting().mark, link_->greeting().group, {}}, {},
                           lease_.term + lease_.kill_at);
  // If the processes could not be listed, the trace makes the next open() search for them again.
  if (trouble.empty() || !failures.any()) {
    forget_left();
  }
  return trouble;
}

// Children of this process that it has not started. Its own helpers are asked for last: one that
// was started meanwhile is among them.
std::vector<ProcessStat> GuardWatch::inherited() const {
  std::vector<ProcessStat> found = all_processes();
  const auto of_events = PackageTree::left_by(std::string(kEventMark), "").processes();
  const auto helpers = OwnHelpers::instance().all();
  std::erase_if(found, [&](const ProcessStat& one) {
    return one.parent != ::getpid() || helpers.contains(one.pid) || children_.expects(one.pid) ||
           std::ranges::find(of_events, one.pid, &ProcessStat::pid) != of_events.end();
  });
  return found;
}

std::string GuardWatch::stop_left(const GuardTrace& trace, std::vector<ProcessStat> heads,
                                  nanoseconds kill_at) {
  const ReadFailures failures;
  std::ranges::copy(inherited(), std::back_inserter(heads));
  // The package is stopped in any case, but an incomplete list cannot confirm the stop.
  const std::string doubt = failures.any() ? why_not_killed(failures) : "";
  const PackageTree tree = PackageTree::left_by(trace.mark, trace.group, std::move(heads));
  const std::string error =
      run_emergency_stop(will_, lock_environment(lock_, lease_.token), kill_at, tree, children_);
  return error.empty() ? doubt : error;
}

nanoseconds GuardWatch::next_time(Holds holds) const {
  const nanoseconds next = told_alive_ + kAliveEvery;
  return holds == Holds::yes ? std::min(next, late_at()) : next;
}

}  // namespace dexlock
