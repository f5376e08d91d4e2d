// A run in which a pipeline reserves one permit of a semaphore that a crowd waits for. `Base`
// provides the servers. A scenario with one client has a namesake instead of the crowd.
//
// Threads: none.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>

#include "sim/users/crowd_user.hpp"
#include "sim/world/world.hpp"

namespace dexlock::sim {

template <class Base>
class CrowdWorld final : public Base {
 public:
  using Base::Base;

 private:
  void add_users() override {
    Simulation& sim = this->sim_;
    const std::size_t clients = sim.scenario.clients;
    const auto pipeline = add_reserver();
    if (clients == 1) {
      pipeline->try_limit = std::chrono::seconds(5);
    }
    const bool is_one_process = happens(sim.random, 400'000);
    Host* host = nullptr;
    std::shared_ptr<std::weak_ptr<Process>> shared;
    for (std::size_t at = 0; at < clients; ++at) {
      if (host == nullptr || !is_one_process) {
        host = &this->add_host();
        shared = std::make_shared<std::weak_ptr<Process>>();
      }
      using Role = CrowdUser::Role;
      const Role role = at % 5 == 0 ? Role::admitted : Role::kept_out;
      this->users_.push_back(std::make_unique<CrowdUser>(
          *host, clients == 1 ? Role::namesake : role, pipeline, shared));
    }
  }

  std::shared_ptr<Pipeline> add_reserver() {
    Simulation& sim = this->sim_;
    const Sharing permit{Sharing::Mode::permits, 1, sim.scenario.capacity};
    auto pipeline = std::make_shared<Pipeline>(
        Pipeline{.key = "pipeline", .names = {kLockName}, .sharing = permit});
    Host& host = this->add_host();
    ReservationJudge& judge = sim.checkers.lock(kLockName).reservations;
    judge.set_key(host.name(), pipeline->key);
    judge.set_fastest_clock(true_wall_time({}) + sim.scenario.wall_error);
    this->users_.push_back(std::make_unique<PipelineRunner>(host, pipeline));
    return pipeline;
  }
};

}  // namespace dexlock::sim
