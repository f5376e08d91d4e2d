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

std::optional<std::string> ChildWaits::reason(const Wait& wait, const Running& running) const {
  if (!running) {
    return std::nullopt;
  }
  const auto child = std::ranges::find_if(*running, [&](const ProcessStat& process) {
    return process.start >= wait.since && (wait.counts_daemons || !children_.is_daemon(process));
  });
  if (child == running->end()) {
    return std::nullopt;
  }
  return fmt::format("lock {} stays held until the child process {} ({}) has exited", wait.name,
                     child->pid, child->command);
}

std::optional<std::string> ChildWaits::add(AgentId lock, Wait wait, const Running& running) {
  auto why = reason(wait, running);
  if (why) {
    waits_.emplace(lock, Pending{std::move(wait), boot_time() + kChildWarningDelay});
  } else {
    wait.then(running.has_value());
  }
  return why;
}

std::optional<std::chrono::nanoseconds> ChildWaits::check() {
  if (waits_.empty()) {
    return std::nullopt;
  }
  if (const auto now = boot_time(); now >= due_) {
    const Running running = children_.running();
    for (auto next = waits_.begin(); next != waits_.end();) {
      const auto one = next++;
      const auto why = reason(one->second.wait, running);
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
