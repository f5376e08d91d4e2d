// A simulated client machine: its clocks, its saved state, its configuration and its processes.
//
// Threads: none.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/config/client_context.hpp"
#include "client/engine/timer.hpp"
#include "sim/base/fake_clock.hpp"
#include "sim/runtime/host_files.hpp"

namespace dexlock::sim {

class Host {
 public:
  enum class Change { suspended, resumed, clock_changed, rebooted };

  Host(Simulation& sim, std::size_t index, const std::vector<std::string>& addresses);
  Host(const Host&) = delete;
  Host& operator=(const Host&) = delete;

  [[nodiscard]] Simulation& sim() const { return sim_; }
  [[nodiscard]] std::size_t index() const { return index_; }
  [[nodiscard]] const std::string& name() const { return name_; }

  // Returns what ClientContext::load() would return on this host.
  [[nodiscard]] const ClientContext& context() const { return *context_; }
  // Returns the context for another list of servers, with the same saved state.
  [[nodiscard]] ClientContext context_for(const std::vector<std::string>& addresses);
  // Changes the list of servers for the processes that start from now on.
  void configure(const std::vector<std::string>& addresses) { context_ = context_for(addresses); }

  // Starts a process. The host keeps it until it has ended.
  std::shared_ptr<Process> spawn();

  [[nodiscard]] const FakeClock& clock() const { return clock_; }
  [[nodiscard]] Instant now() const;
  [[nodiscard]] std::uint32_t drift_ppm() const;
  [[nodiscard]] SteadyTime steady_now() const;
  [[nodiscard]] std::chrono::system_clock::time_point wall_now() const;
  // Returns the true time at which the steady clock will show `time`.
  [[nodiscard]] Nanoseconds when_steady_shows(SteadyTime time) const;

  void suspend();
  void resume();
  [[nodiscard]] bool is_suspended() const { return suspended_at_.has_value(); }
  // Draws new rates for the clocks, within the limits of the scenario.
  void slew();
  // These two must not be called from a process of this host.
  void reboot();
  void end_processes();

  HostFiles files;
  // Without this, the saved state disappears with the last process, as it does in a container.
  bool keeps_state = true;
  std::set<std::string> unreachable;               // This host has no route to these addresses.
  Nanoseconds duplicated_at = Nanoseconds::min();  // The network last duplicated a request then.
  std::chrono::milliseconds wall_offset{};
  std::vector<std::function<void(Change)>> listeners;

 private:
  friend class Process;

  [[nodiscard]] ClockRates draw_rates();
  [[nodiscard]] Instant draw_uptime();
  void notify(Change change);
  void remove(const Process& process);

  Simulation& sim_;
  std::size_t index_;
  std::string name_;
  FakeClock clock_{{}, {}};
  std::optional<Nanoseconds> suspended_at_;  // This is a reading of the boot clock.
  Nanoseconds slept_{};
  std::optional<ClientContext> context_;
  std::vector<std::shared_ptr<Process>> processes_;
};

// Returns the wall time at the true time `now`, for a machine whose clock is correct.
[[nodiscard]] inline std::chrono::milliseconds true_wall_time(Nanoseconds now) {
  return std::chrono::seconds(1'800'000'000) + std::chrono::floor<std::chrono::milliseconds>(now);
}

}  // namespace dexlock::sim
