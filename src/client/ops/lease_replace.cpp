// How a lease with `replace`, `latest` or `replaceable` takes part in replacing older work.
#include <chrono>
#include <memory>
#include <string>

#include "client/ops/lease_loop.hpp"
#include "client/ops/lock_editor.hpp"
#include "protocol/record/replacement.hpp"
#include "protocol/record/reservation.hpp"

namespace dexlock {
namespace {

// The start is derived from the age, so a step of the wall clock during the wait does no harm.
// The age comes from the boot clock, which keeps running while the machine is suspended.
RunOrder run_order_now(const Runtime& runtime, Nanoseconds started,
                       std::optional<std::uint64_t> number) {
  using std::chrono::microseconds;
  const auto age = std::chrono::floor<microseconds>(runtime.now().boot - started);
  const auto wall = runtime.wall_now().time_since_epoch();
  return {.started = std::chrono::floor<microseconds>(wall) - age, .age = age, .number = number};
}

}  // namespace

void LeaseLoop::request_to_replace() {
  const auto change = [&runtime = runtime_,
                       request = Plea{.op = request_id(), .who = prepared_.setup.who},
                       started = started_, latest = job_.latest, claim = prepared_.setup.claim,
                       key = options_.reservation_key,
                       number = job_.order](const Record& base, const ReleaseSpec& as) {
    // A client must not stop a holder to make room that a reservation would deny to it.
    const bool spares_holder = latest || is_kept_out(base, claim, key, as.now);
    return request_replacement(base, request, run_order_now(runtime, started, number), as.epoch,
                               spares_holder);
  };
  driver_->amend(Alter{.change = change, .opens = true});
}

void LeaseLoop::on_request_recorded(const Record& record) {
  if (record.newer && record.newer->op != request_id()) {
    on_superseded(*record.newer);
    return;
  }
  requested_ = true;
  // A request that was recorded during a freeze names no holder. The freeze may have ended before
  // this client received the confirmation.
  request_is_deferred_ = !job_.latest && record.newer &&
                         (record.gate.state != GateState::open ||
                          (record.newer->token == FencingToken{} && !record.is_free()));
}

// A request that was recorded during a freeze stops the holder once the lock is open again. A
// second session makes that change, so that this one keeps its place in the queue.
void LeaseLoop::address_deferred_request(const Record& record) {
  if (!request_is_deferred_ || record.gate.state != GateState::open || record.is_free() ||
      addressing_ || driver_->session().is_kept_out(record)) {
    return;
  }
  const auto change = [id = request_id(), claim = prepared_.setup.claim,
                       key = options_.reservation_key](const Record& base, const ReleaseSpec& as) {
    return is_kept_out(base, claim, key, as.now) ? Change::decline(Declined::gate_closed)
                                                 : address_replacement(base, id, claim.client, as);
  };
  const auto on_outcome = [this](const Result<AmendOutcome>& outcome) {
    const auto* declined = outcome ? std::get_if<NotAmended>(&*outcome) : nullptr;
    request_is_deferred_ =
        !outcome || (declined != nullptr && declined->declined == Declined::gate_closed);
    addressing_.reset();
  };
  addressing_ = start_amend(engine_, name_, Alter{.change = change, .opens = true}, on_outcome);
}

// The session notices requests that arrive while it waits. This also catches a newer run whose
// request was already recorded when a delayed run first reached the servers.
bool LeaseLoop::is_superseded_in(const Record& record) const {
  if (!prepared_.setup.replaceable || !record.newer || record.newer->op == request_id()) {
    return false;
  }
  return requested_ || has_newer_run(record, run_order_now(runtime_, started_, job_.order));
}

void LeaseLoop::on_superseded(const Plea& newer) {
  std::string why = "a newer run takes precedence: " + newer.who;
  if (const auto order = order_of(newer); order && order->number && job_.order) {
    why += "; its order is " + std::to_string(*order->number) + " and this run's is " +
           std::to_string(*job_.order);
  }
  on_turned_away({Errc::superseded, why});
}

}  // namespace dexlock
