// The operating system below a package's guard: the running command, the processes of the service,
// and addresses, which only their stop command or a fence can remove.
//
// Commands can fail, hang and take long. A stop command can leave a process that ignores its
// signal, and a process can take a while to die of SIGKILL. As the manual requires, a fence is
// fast and reliable, and an address can only fail to stop on a host that has one.
//
// Threads: none.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "failover/rules/process_action.hpp"
#include "sim/runtime/host.hpp"

namespace dexlock::sim {

class PackageProcesses {
 public:
  // A command has two words: a resource and a verb. Any other resource is an address.
  static constexpr const char* kService = "service";
  static constexpr const char* kFence = "fence";

  // All durations are fractions of `lease`.
  PackageProcesses(Host& host, Nanoseconds lease, bool has_fence);

  // Returns a result only for a sweep.
  [[nodiscard]] std::optional<SweepResult> perform(const ProcessAction::Any& action);
  void abort_command() { command_.reset(); }
  // Returns the end of the command once.
  [[nodiscard]] std::optional<StepEnd> take_end();
  // Returns the true time at which the command ends or is killed.
  [[nodiscard]] std::optional<Nanoseconds> command_end_time() const;

  // Returns the true time at which the killed service will be gone, if that is in the future.
  [[nodiscard]] std::optional<Nanoseconds> death_time() const;
  [[nodiscard]] bool is_running() const;
  void remove_all();

 private:
  struct Command {
    std::string resource;
    std::string verb;
    Instant started{};
    Nanoseconds limit{};
    std::optional<Nanoseconds> ends_at;  // This is a true time. A hung command has none.
    StepEnd end{};
    bool stops_service = false;
  };

  void launch(const ProcessAction::Run& run);
  void draw_fault(Command& command);
  void kill_service();
  [[nodiscard]] bool is_up(const std::string& resource) const;
  [[nodiscard]] Nanoseconds after_up_to(Nanoseconds longest) const;

  Host& host_;
  Simulation& sim_;
  const Nanoseconds lease_;
  const bool has_fence_;
  std::optional<Command> command_;
  Nanoseconds service_until_{};  // The service has a process until this true time.
  std::set<std::string> addresses_;
  bool has_escaped_process_ = false;  // An injected bug has left one that nothing can find.
};

}  // namespace dexlock::sim
