#include "sim/world/lease_client.hpp"

#include "lock/agreement.hpp"
#include "sim/base/draw.hpp"

namespace dexlock::sim {

StopLadder LeaseClient::ladder() const {
  Terms now = terms_;
  if (work_.lease.count() > 0) {
    now.lease = std::chrono::duration_cast<std::chrono::milliseconds>(work_.lease);
  }
  return stop_ladder(now);
}

Nanoseconds LeaseClient::true_moment(Nanoseconds since_start) const {
  return clock_.when_holder_counts(work_.start, since_start, context_.now());
}

Nanoseconds LeaseClient::stop_end() const {
  const Nanoseconds last = true_moment(work_.limit);
  return context_.scenario.work_to_the_limit ? last
                                             : between(context_.random, context_.now(), last);
}

void LeaseClient::on_event(const Event& event) {
  if (const auto* granted = std::get_if<Granted>(&event)) {
    const FencingToken token = granted->token;
    note("is granted token " + std::to_string(token.value));
    context_.counts.add(Seen::grants);
    context_.idle.on_has(index_, context_.now());
    context_.registers.on_granted(claim_.client, token, context_.now());
    context_.holds.on_granted(index_, Hold{name_, claim_.mode, claim_.weight, token}, floor_,
                              context_.now());
    check_hold();
    on_granted(token);
  } else if (std::holds_alternative<Renewed>(event)) {
    context_.counts.add(Seen::renewals);
    track_lease();
    work_.limit = work_limit();
  } else if (const auto* lost = std::get_if<Lost>(&event)) {
    note("has lost it: " + lost->why);
    context_.counts.add(Seen::losses);
    on_lost(lost->why);
  } else if (std::holds_alternative<Released>(event)) {
    note("has released");
    context_.counts.add(Seen::releases);
    context_.registers.on_released(claim_.client, context_.now());
    on_released();
  } else if (std::holds_alternative<Busy>(event)) {
    context_.counts.add(Seen::busy);
  } else if (std::holds_alternative<NoQuorum>(event)) {
    context_.counts.add(Seen::no_quorum);
  } else if (const auto* closed = std::get_if<Closed>(&event)) {
    context_.counts.add(Seen::closed);
    if (!closed->waits) {
      begin_release();
    }
  } else if (std::holds_alternative<Amended>(event) || std::holds_alternative<NotAmended>(event)) {
    ask();
  } else if (const auto* wanted = std::get_if<PleaHeard>(&event)) {
    on_wanted(wanted->newer);
  } else if (const bool done = std::holds_alternative<AlreadyDone>(event);
             done || std::holds_alternative<Superseded>(event)) {
    note(done ? "finds its job done" : "makes way");
    context_.idle.on_gives_up(index_, context_.now());
    context_.registers.on_releasing(claim_.client, context_.now());
    on_turned_away(done);
  } else if (std::holds_alternative<AlarmRaised>(event)) {
    context_.findings.add(context_.now(), "alarm", name_ + " raised the alarm: two values");
  }
}

void LeaseClient::ask() {
  floor_ = context_.holds.highest_told();
  note("asks");
  context_.idle.on_asks(index_, context_.now());
  carry_out(session_->acquire(Patience::wait, clock_now()));
}

void LeaseClient::renew() {
  renew_boot_ = clock_now().boot + renewal_period(terms_);
  if (session_ && session_->belief()) {
    carry_out(session_->renew(clock_now()));
  }
}

void LeaseClient::plea() {
  note("wants to replace");
  const auto change = [who = name_](const Record& base, const ReleaseSpec& spec) {
    return make_way(base, {.op = spec.op, .who = who}, spec.epoch);
  };
  carry_out(session_->amend(Alter{.change = change, .opens = true}, clock_now()));
}

void LeaseClient::release_session(bool done) {
  note(done ? "releases, its job is done" : "releases");
  context_.idle.on_gives_up(index_, context_.now());
  context_.registers.on_releasing(claim_.client, context_.now());
  carry_out(done ? session_->finish(0, clock_now()) : session_->release(clock_now()));
}

}  // namespace dexlock::sim
