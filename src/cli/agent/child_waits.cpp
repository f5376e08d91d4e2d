#include "cli/agent/child_waits.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cli/text/complain.hpp"
#include "os/platform/clock.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kChildCheckPeriod{100};
constexpr std::chrono::seconds kChildWarningDelay{10};

}  // namespace

std::optional<std::string> ChildWaits::reason(Pending& pending, const Running& running,
                                              bool is_first) const {
  if (!running) {
    return std::nullopt;
  }
  const Wait& wait = pending.wait;
  std::set<pid_t> counted;
  const ProcessStat* named = nullptr;
  const auto count_if = [&](const ProcessStat& process, bool belongs) {
    if (belongs && process.start >= wait.since &&
        (wait.counts_daemons || !children_.is_daemon(process))) {
      counted.insert(process.pid);
      named = named != nullptr ? named : &process;
    }
  };
  for (const ProcessStat& process : running->listed) {
    count_if(process, is_first ? process.start < wait.before
                               : pending.counted.contains(process.pid) ||
                                     pending.counted.contains(process.parent) ||
                                     counted.contains(process.parent));
  }
  for (const ProcessStat& process : running->orphans) {
    count_if(process, !is_first || process.start < wait.before);
  }
  pending.counted = std::move(counted);
  if (named == nullptr) {
    return std::nullopt;
  }
  return fmt::format("lock {} stays held until the child process {} ({}) has exited", wait.name,
                     named->pid, named->command);
}

std::optional<std::string> ChildWaits::add(AgentId lock, Wait wait, const Running& running) {
  Pending pending{std::move(wait), boot_time() + kChildWarningDelay};
  auto why = reason(pending, running, true);
  if (why) {
    waits_.emplace(lock, std::move(pending));
  } else {
    pending.wait.then(running.has_value());
  }
  return why;
}

std::optional<std::chrono::nanoseconds> ChildWaits::check() {
  if (waits_.empty()) {
    return std::nullopt;
  }
  if (const auto now = boot_time(); now >= due_) {
    const auto granted = [](const auto& entry) { return entry.second.wait.granted; };
    const Running running =
        children_.running(granted(*std::ranges::min_element(waits_, {}, granted)));
    for (auto next = waits_.begin(); next != waits_.end();) {
      const auto one = next++;
      const auto why = reason(one->second, running, false);
      if (why && now >= give_up_at_ && !std::exchange(has_given_up_, true)) {
        complain_at_once("warning: lock " + one->second.wait.name +
                         " is left to expire, because a child process is still running | stop the "
                         "program's children before it exits, or release the lock");
      }
      if (!why || now >= give_up_at_) {
        waits_.extract(one).mapped().wait.then(running && !why);
      } else if (now >= one->second.warn_at) {
        one->second.warn_at = std::chrono::nanoseconds::max();
        complain_at_once("warning: " + *why +
                         " | the process may belong to work that was canceled | end it, or give "
                         "it a session of its own if it is a daemon");
      }
    }
    due_ = boot_time() + kChildCheckPeriod;
  }
  return due_;
}

}  // namespace dexlock
