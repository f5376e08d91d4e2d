// A simulated client process, which is the Runtime of the shipped engine.
//
// A process can be killed in the middle of a handler, where the simulator cannot unwind it. From
// that moment its links and files ignore it. It then runs on in isolation, with a private clock
// that skips ahead, until its operations have failed and released their memory. Simulator code that
// a process calls back must therefore check alive() first.
//
// Threads: none.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "base/random.hpp"
#include "client/api/lease_source.hpp"
#include "client/engine/runtime.hpp"
#include "sim/runtime/fiber.hpp"
#include "sim/runtime/host.hpp"

namespace dexlock::sim {

class Process final : public Runtime, public std::enable_shared_from_this<Process> {
 public:
  explicit Process(Host& host);  // Use Host::spawn().
  ~Process() override;

  Instant now() const override;
  std::uint32_t drift_ppm() const override;
  SteadyTime steady_now() const override { return host_.steady_now() + skipped_; }
  std::chrono::system_clock::time_point wall_now() const override { return host_.wall_now(); }
  void random_bytes(std::span<std::byte> bytes) override;
  ProposerId new_proposer_id() override;
  void post(Task task) override;
  // In the body of run(), this yields to the simulation. Outside any event, as in a scripted test,
  // it runs the whole simulation for up to an hour.
  bool run_until(const std::function<bool()>& done) override;
  bool is_running() const override { return is_running_; }
  std::unique_ptr<Link> make_link(const Config& config, std::size_t server, Link::Handlers handlers,
                                  const ServerLinkUse& use) override;
  HostState& host_state() override { return host_.files; }
  void run_file_task(FileTask task) override { run_latest_file_task("", std::move(task)); }
  void run_latest_file_task(const std::string& key, FileTask task) override;

  [[nodiscard]] Host& host() const { return host_; }
  [[nodiscard]] Simulation& sim() const { return host_.sim(); }
  [[nodiscard]] std::uint64_t number() const { return number_; }
  [[nodiscard]] const std::string& name() const { return name_; }

  // Runs `body`, which may block, as the main function. The process exits when it returns.
  void run(Task body);
  // Blocks like run_until(), for `span` on the steady clock.
  void sleep(Nanoseconds span);
  // Runs `task` on the event loop as soon as possible. Only events of the schedule call this.
  void deliver(Task task);

  // Returns leases from an engine like the library's shared one, which is created on first use.
  [[nodiscard]] LeaseSource lease_source();
  // Returns the options of the engine for one blocking call.
  [[nodiscard]] static EngineOptions call_options(bool forms_group = true);

  void kill();
  void exit();
  [[nodiscard]] bool alive() const { return alive_; }
  // This is a point at which the process may be killed. Returns alive().
  [[nodiscard]] bool survives_output();
  // Pass this token to every wait without a limit, so that the wait ends with the process.
  [[nodiscard]] std::stop_token ended() const { return ended_.get_token(); }

  // Pauses nest.
  void pause() { ++pauses_; }
  void resume();

  // These run on the event loop when the process has ended. They must destroy its leases.
  std::vector<Task> at_end;
  std::vector<Task> after_each_task;
  std::function<void(const GroupStep&)> on_group_step;
  // An injected bug makes now() return this reading.
  std::optional<Instant> false_reading;
  std::vector<Link*> planted_links;
  // These links note the latest epoch that a server has reported, and when it was first reported.
  Epoch latest_epoch;
  Instant followed_at;

 private:
  friend class Host;
  class BackgroundEngine;

  void wake_at(SteadyTime time) override;
  void on_host_changed();
  [[nodiscard]] bool may_run() const { return alive_ && pauses_ == 0 && !host_.is_suspended(); }
  void run_ready();
  bool run_one();
  void resume_body();
  void start_file_task();
  void finish_file_task();
  bool run_one_after_end();
  void clean_up();

  Host& host_;
  std::uint64_t number_;
  std::string name_;
  Random random_;
  bool alive_ = true;
  std::uint32_t pauses_ = 0;
  std::stop_source ended_;

  std::deque<Task> ready_;
  bool is_dispatching_ = false;
  bool is_running_ = false;
  SteadyTime wake_time_ = SteadyTime::max();
  bool timers_are_due_ = false;
  bool timers_come_first_ = true;
  std::deque<std::pair<std::string, FileTask>> file_tasks_;

  std::unique_ptr<Fiber> body_;
  bool is_in_body_ = false;
  const std::function<bool()>* awaited_ = nullptr;

  std::shared_ptr<BackgroundEngine> engine_;
  std::shared_ptr<const LeaseContext> lease_context_;

  Nanoseconds skipped_{};
  std::uint32_t steps_after_end_ = 0;

  Wakeup dispatch_;
  Wakeup timer_;
  Wakeup disk_;
  Wakeup cleanup_;
};

}  // namespace dexlock::sim
