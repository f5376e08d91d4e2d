#include "sim/users/remote_call.hpp"

#include <algorithm>
#include <memory>

#include "sim/runtime/process.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {
namespace {

void travel_over_ssh(Simulation& sim, std::uint32_t risk, const Action& arrive) {
  const Scenario& scenario = sim.scenario;
  if (sim.fault(risk)) {
    sim.repair_later(happens(sim.random, 500'000) ? scenario.lease : 4 * scenario.lease, arrive);
  } else if (!sim.fault(risk / 2)) {
    sim.after(between(sim.random, scenario.delay_min, scenario.login_max), arrive);
  }
}

// A call takes only a few round trips, so a fault at a random time would rarely strike it.
void disturb_gateway(Simulation& sim, std::uint32_t risk, const std::weak_ptr<Process>& target) {
  const Scenario& scenario = sim.scenario;
  sim.after(between(sim.random, {}, 10 * scenario.delay_max), [&sim, risk, &scenario, target] {
    const auto process = target.lock();
    if (!process || !process->alive()) {
      return;
    }
    if (sim.fault(risk)) {
      happens(sim.random, 800'000) ? process->kill() : process->host().reboot();
    } else if (sim.fault(risk)) {
      sim.counts.add(Seen::pauses);
      process->pause();
      sim.repair_later(scenario.pause_max, [target] {
        if (const auto paused = target.lock()) {
          paused->resume();
        }
      });
    }
  });
}

Result<GatewayReply> act_as_gateway(Process& process, GatewayCall call) {
  const bool is_old = process.sim().fault(process.sim().scenario.gateway_fault) ||
                      process.sim().planted(Plant::unraised_terms_trusted);
  if (is_old) {  // Version 0.4.0 ignores these, and also the times of a hold that continues.
    call.new_hold.clear();
    call.abandoned.clear();
    if (call.kind == GatewayCall::Kind::renew || call.kind == GatewayCall::Kind::transfer) {
      call.timeout = std::min(call.timeout, process.sim().scenario.lease / 2);
      call.stop_timeout = {};
    }
  }
  Remarks remarks;
  DrivenEngine engine(process, process.host().context(), Process::call_options());
  auto reply = run_gateway_call(engine, call, remarks);
  if (process.sim().planted(Plant::transfer_acquires) && reply &&
      reply->kind == GatewayReply::Kind::lost) {
    call.kind = GatewayCall::Kind::restart;
    return run_gateway_call(engine, call, remarks);
  }
  if (is_old && reply) {
    reply->stop_timeout.reset();
  }
  return reply;
}

}  // namespace

void send_gateway_call(Host& gateway, const GatewayCall& call, const GatewayHandler& handler) {
  Simulation& sim = gateway.sim();
  sim.counts.add(Seen::gateway_calls);
  // A failed attempt loses its place in the queue, and waiting clients have nothing to transfer.
  const std::uint32_t risk = sim.scenario.gateway_fault / (call.token.value == 0 ? 4 : 1);
  travel_over_ssh(sim, risk, [&sim, risk, &gateway, call, handler] {
    if (sim.fault(risk)) {
      happens(sim.random, 700'000) ? gateway.files.lose("owners") : gateway.files.tear("owners");
    }
    const auto started = gateway.spawn();
    sim.trace([&] { return started->name() + " serves " + call.who; });
    const auto reply = std::make_shared<Result<GatewayReply>>(
        fail(Errc::outcome_unknown, "the connection ended without a reply"));
    started->run([&process = *started, call, reply] {
      if (const auto result = act_as_gateway(process, call); process.alive()) {
        *reply = result;
      }
    });
    started->at_end.emplace_back([&sim, risk, handler, reply] {
      travel_over_ssh(sim, risk, [handler, reply] { handler(*reply); });
    });
    disturb_gateway(sim, risk, started);
  });
}

}  // namespace dexlock::sim
