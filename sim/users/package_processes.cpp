#include "sim/users/package_processes.hpp"

#include <algorithm>
#include <utility>

#include "sim/base/draw.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

PackageProcesses::PackageProcesses(Host& host, Nanoseconds lease, bool has_fence)
    : host_(host), sim_(host.sim()), lease_(lease), has_fence_(has_fence) {}

Nanoseconds PackageProcesses::after_up_to(Nanoseconds longest) const {
  return sim_.now() + between(sim_.random, std::chrono::microseconds(1), longest);
}

std::optional<SweepResult> PackageProcesses::perform(const ProcessAction::Any& action) {
  if (const auto* run = std::get_if<ProcessAction::Run>(&action)) {
    launch(*run);
    return std::nullopt;
  }
  if (const auto* kill = std::get_if<ProcessAction::Kill>(&action)) {
    if (kill->includes_tree) {
      kill_service();
    }
    return std::nullopt;
  }
  kill_service();
  return is_up(kService) ? SweepResult(std::unexpect, "a process remains") : SweepResult();
}

void PackageProcesses::launch(const ProcessAction::Run& run) {
  const Nanoseconds boot = host_.now().boot;
  Command& command = command_.emplace(Command{.resource = run.step.words[0],
                                              .verb = run.step.words[1],
                                              .started = host_.now(),
                                              .limit = run.step.limit,
                                              .ends_at = sim_.now()});
  if (run.not_after && boot >= *run.not_after) {
    command.end.status = 126;
    return;
  }
  const bool is_service = command.resource == kService;
  command.ends_at = after_up_to(lease_ / (!is_service ? 1000 : sim_.healed ? 40 : 8));
  command.stops_service = is_service && command.verb == "stop";
  const bool may_fail = is_service || (has_fence_ && command.resource != kFence);
  if (may_fail && sim_.fault(command.verb == "stop" ? 400'000 : 100'000)) {
    draw_fault(command);
  }
  if (command.verb == "start" && is_service) {
    service_until_ = Nanoseconds::max();
  } else if (command.verb == "start") {
    addresses_.insert(command.resource);
  } else if (command.verb == "stop" && command.ends_at && command.end.status == 0) {
    addresses_.erase(command.resource);
  }
}

void PackageProcesses::draw_fault(Command& command) {
  switch (sim_.random.below(4)) {
    case 0:
      command.ends_at.reset();
      break;
    case 1:
      command.ends_at = after_up_to(lease_);
      break;
    case 2:
      // A status check then says "degraded", "critical" or nonsense, but never "down".
      command.end.status = 2 + static_cast<int>(sim_.random.below(3));
      command.stops_service = false;
      break;
    default:
      command.stops_service = false;  // The command succeeds, but a process ignores its signal.
      break;
  }
}

std::optional<Nanoseconds> PackageProcesses::command_end_time() const {
  if (!command_) {
    return std::nullopt;
  }
  return std::min(command_->ends_at.value_or(Nanoseconds::max()),
                  host_.clock().when_holder_counts(command_->started, command_->limit, sim_.now()));
}

std::optional<StepEnd> PackageProcesses::take_end() {
  if (!command_ || *command_end_time() > sim_.now()) {
    return std::nullopt;
  }
  Command command = *std::exchange(command_, std::nullopt);
  if (!command.ends_at || *command.ends_at > sim_.now()) {
    return StepEnd{.timed_out = true, .status = 137, .output = ""};
  }
  if (command.resource == kFence) {
    remove_all();
  } else if (command.stops_service) {
    has_escaped_process_ |= is_up(kService) && sim_.planted(Plant::package_stop_lies);
    service_until_ = {};
  } else if (command.verb == "status" && command.end.status == 0 && !is_up(command.resource)) {
    command.end.status = 1;
  }
  return command.end;
}

void PackageProcesses::kill_service() {
  if (service_until_ == Nanoseconds::max()) {
    service_until_ = after_up_to(lease_ / 200);
  }
}

std::optional<Nanoseconds> PackageProcesses::death_time() const {
  return is_up(kService) && service_until_ != Nanoseconds::max() ? std::optional(service_until_)
                                                                 : std::nullopt;
}

bool PackageProcesses::is_up(const std::string& resource) const {
  return resource == kService ? sim_.now() < service_until_ : addresses_.contains(resource);
}

bool PackageProcesses::is_running() const {
  return is_up(kService) || !addresses_.empty() || has_escaped_process_;
}

void PackageProcesses::remove_all() {
  service_until_ = {};
  addresses_.clear();
  has_escaped_process_ = false;
}

}  // namespace dexlock::sim
