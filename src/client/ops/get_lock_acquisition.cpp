#include "client/ops/get_lock_acquisition.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/ops/lost_writes.hpp"
#include "client/ops/record_description.hpp"
#include "os/duration_text.hpp"
#include "protocol/record/change.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock {
namespace {

std::string busy_text(const Busy& busy, const Sharing& asked) {
  std::string text = held_text(busy.record, asked);
  if (busy.takeover) {
    text += "; if the holder is dead, the lock can be taken over in " +
            std::to_string(std::chrono::floor<std::chrono::milliseconds>(*busy.takeover).count()) +
            " ms";
  }
  return text;
}

std::string dead_holder_text(const Record& record, const Sharing& asked, Nanoseconds takeover) {
  return fmt::format(
      "not acquired: the lock is {} | the holder has stopped renewing it, but get-lock has to "
      "observe that for another {} before it may take over | call get-lock again after that time, "
      "or use dex-lock run --try, which waits for it",
      held_text(record, asked),
      duration_text(std::chrono::floor<std::chrono::seconds>(takeover) + std::chrono::seconds(1)));
}

}  // namespace

GetLockAcquisition::GetLockAcquisition(GetLockCall& call, LockDriver& driver)
    : call_(call),
      driver_(driver),
      phase_(call.options.delay.count() > 0 ? Phase::probing : Phase::requesting) {
  for (const auto& [grant, observer] : driver_.session().observers()) {
    for (const auto& sighting : observer.sightings()) {
      if (sighting && (!last_observed_ || last_observed_->boot < sighting->since.boot)) {
        last_observed_ = sighting->since;
      }
    }
  }
}

void GetLockAcquisition::attempt() {
  call_.denial = GetLockCall::Denial::none;
  busy_.reset();
  driver_.acquire(phase_ == Phase::requesting ? Patience::once : Patience::probe);
}

void GetLockAcquisition::end_delay() {
  phase_ = Phase::requesting;
  attempt();
}

GetLockStep GetLockAcquisition::on_event(const Event& event) {
  if (std::holds_alternative<Granted>(event)) {
    return on_granted();
  }
  if (const auto* busy = std::get_if<Busy>(&event)) {
    return on_busy(*busy);
  }
  if (std::holds_alternative<LockRead>(event)) {
    phase_ = Phase::delaying;
    return GetLockStep::ends;
  }
  return std::holds_alternative<Renewed>(event) ? GetLockStep::ends : GetLockStep::continues;
}

// After a slow grant, the rest of the lease may be too short for the next call to connect.
GetLockStep GetLockAcquisition::on_granted() {
  call_.confirm();
  const auto lease = driver_.session().lease_deadline();
  if (!lease || lease->lease() < call_.options.timeout ||
      elapsed_for_holder(lease->start(), call_.cluster.runtime().now()) <= lease->lease() / 5) {
    return GetLockStep::ends;
  }
  driver_.renew();
  return GetLockStep::continues;
}

GetLockStep GetLockAcquisition::on_busy(const Busy& busy) {
  busy_ = busy;
  call_.denial = GetLockCall::Denial::refused;
  call_.lock.rivals = busy.record.holders;
  call_.reason = busy_text(busy, call_.options.sharing);
  call_.is_warning = std::ranges::any_of(busy.record.reservations, [this](const Reservation& one) {
    return one.is_overdue(wall_time_of(call_.cluster.runtime()));
  });
  if (std::string outage = failover_wait_text(call_.cluster);
      !outage.empty() && is_blocked_by_stand_in(busy.record)) {
    call_.reason = "not acquired: " + outage;
    call_.is_warning = call_.lock.has_dead_rival = true;
    busy_.reset();  // There is no holder to check.
    return GetLockStep::ends;
  }
  if (witnesses_ == Witnesses::consulted || !driver_.awaits_witness(busy.record)) {
    return GetLockStep::ends;
  }
  witnesses_ = Witnesses::awaited;
  return GetLockStep::awaits_witnesses;
}

bool GetLockAcquisition::have_witnesses_connected() const {
  return witnesses_ == Witnesses::awaited && busy_ && !driver_.awaits_witness(busy_->record);
}

void GetLockAcquisition::attempt_with_witnesses() {
  witnesses_ = Witnesses::consulted;
  for (std::size_t server = 0; server < call_.cluster.size(); ++server) {
    driver_.recall(server);
  }
  attempt();
}

// A loop takes over from a dead holder by itself, so its calls do not ask the servers each time.
// The holder of a lock that this host has just observed is therefore not checked.
const Record* GetLockAcquisition::record_to_check() const {
  if (call_.is_monitor || !busy_ || !busy_->takeover) {
    return nullptr;
  }
  const auto is_overdue = [this](const Holder& holder) {
    return elapsed_for_observer(*last_observed_, call_.cluster.runtime().now()) >=
           holder.terms.lease + holder.terms.stop;
  };
  const bool is_due = call_.lock.is_new || !last_observed_ ||
                      std::ranges::any_of(busy_->record.holders, is_overdue);
  return is_due ? &busy_->record : nullptr;
}

void GetLockAcquisition::report_dead_holder() {
  call_.reason = dead_holder_text(busy_->record, call_.options.sharing, *busy_->takeover);
  call_.is_warning = call_.lock.has_dead_rival = true;
}

std::optional<Alter> GetLockAcquisition::withdrawal() const {
  // A caller that has chosen the length of the call leaves the grant to its next call.
  if (call_.options.patience || call_.denial != GetLockCall::Denial::none ||
      driver_.session().proposed_grant().text.empty()) {
    return std::nullopt;
  }
  // The calls of an owner share one client ID. The work under an earlier hold that was lost may
  // still be stopping, so neither that hold nor a grant that has replaced it may be released.
  const Saved& before = call_.lock.saved;
  const auto change = [client = before.client, op = driver_.session().proposed_grant(),
                       is_first = before.token.value == 0 && !before.maybe_listed](
                          const Record& base, ReleaseSpec spec) {
    const Holder* mine = base.find(client);
    const bool is_new = mine != nullptr && mine->op == op && mine->mode == Mode::exclusive &&
                        !(base.last && base.last->client == client);
    spec.client = client;
    spec.token = mine != nullptr && (is_first || is_new) ? mine->token : FencingToken{};
    return release(base, std::move(spec));
  };
  return Alter{.change = change};
}

}  // namespace dexlock
