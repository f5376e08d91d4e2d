// A fixture for scripted tests of the shipped client in virtual time. There are no faults except
// those that the test causes, and all checkers run. The body of a test may call blocking client
// code directly, which advances the simulation until the call returns.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include "sim/runtime/process.hpp"
#include "sim/runtime/server.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

class Scripted : public testing::Test {
 protected:
  static Scenario scripted_scenario() {
    Scenario scenario;
    scenario.clocks = ClockFaults::exact;
    scenario.ordered = scenario.text = scenario.fast_ballots = true;
    scenario.login_max = {};
    return scenario;
  }

  void TearDown() override {
    if (const auto& finding = sim.findings.first()) {
      ADD_FAILURE() << finding->judge << ": " << finding->text;
    }
    sim.end_processes();
  }

  // Starts servers with empty stores.
  std::vector<Server*> start_servers(std::size_t count, ServerType kind = ServerType::native) {
    std::vector<Server*> started;
    while (started.size() < count) {
      started.push_back(&sim.add_server(kind));
    }
    return started;
  }

  // Starts servers that have already formed a group.
  std::vector<Server*> start_group(std::size_t count, ServerType kind = ServerType::native) {
    auto started = start_servers(count, kind);
    sim.form_group(started);
    return started;
  }

  Host& add_host(const std::vector<Server*>& listed) { return sim.add_host(addresses_of(listed)); }

  // The process stays valid until the test ends, even if it is killed.
  Process& start_process(Host& host) { return *processes_.emplace_back(host.spawn()); }
  Process& start_process(const std::vector<Server*>& listed) {
    return start_process(add_host(listed));
  }

  void cut(const Host& host, const Server& server) {
    sim.network.cut(host.index(), server.index(), Direction::to_server);
    sim.network.cut(host.index(), server.index(), Direction::to_client);
  }
  void mend(const Host& host, const Server& server) {
    sim.network.mend(host.index(), server.index(), Direction::to_server);
    sim.network.mend(host.index(), server.index(), Direction::to_client);
  }

  void advance(Nanoseconds span) {
    static_cast<void>(advance_until([] { return false; }, span));
  }

  // Returns false if `done` is still false after `limit`.
  [[nodiscard]] bool advance_until(const std::function<bool()>& done,
                                   Nanoseconds limit = std::chrono::minutes(10)) {
    const Nanoseconds deadline = sim.now() + limit;
    while (!done() && sim.step(deadline)) {
    }
    return done();
  }

  Simulation sim{scripted_scenario(), Plant::none, 1, false};

 private:
  std::vector<std::shared_ptr<Process>> processes_;
};

}  // namespace dexlock::sim
