#include "sim/users/shell_script.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "protocol/lease/timing.hpp"
#include "sim/users/remote_call.hpp"
#include "sim/users/varied_terms.hpp"

namespace dexlock::sim {

ShellScript::ShellScript(Host& host, std::vector<Host*> gateways)
    : User(host), gateways_(std::move(gateways)) {
  use_locks({kLockName});
  sharing_ = {};
  step_ = std::chrono::floor<std::chrono::milliseconds>(
      between(sim_.random, terms_.lease / 12, terms_.lease / 4));
  varies_terms_ = varies_terms(sim_);
  step_ /= varies_terms_ ? 2 : 1;
  next_call_ = within(sim_.scenario.think_max);
}

std::string ShellScript::state_text() const {
  return std::string(process_ ? "in" : "about to call") + " the shell client's " +
         (releases_ ? "release-lock" : "get-lock");
}

std::optional<Nanoseconds> ShellScript::own_timer() const {
  return satisfied_ || process_ ? std::nullopt : std::optional(next_call_);
}

void ShellScript::on_own_timer() {
  releases_ = work_.on ? sim_.now() >= hold_until_ : sim_.fault(50'000);
  if (releases_ || !renews()) {
    end_work();
  } else if (!work_.on && !sim_.scenario.loses_records() && sim_.fault(700'000)) {
    // The work has stopped in time, but the client cannot tell that its lease has expired.
    note("has its clock set back");
    file_.since = host_.now();
  }
  asked_ = varies_terms_ ? draw_terms(sim_, terms_, work_.on) : terms_;
  adopt(host_.spawn());
  process_->run([this, &process = *process_] {
    const bool has_succeeded = releases_  ? release(process)
                               : renews() ? renew(process)
                                          : acquire(process);
    if (process.alive()) {
      plan_next_call(has_succeeded);
    }
  });
}

void ShellScript::plan_next_call(bool has_succeeded) {
  next_call_ = sim_.now() + step_;
  if (releases_ && has_succeeded) {
    satisfied_ = served_;
    next_call_ = within(sim_.healed ? step_ : sim_.scenario.think_max);
  } else if (!has_succeeded && work_.on) {
    sim_.counts.add(Seen::losses);
    next_call_ = guard_timer().value_or(next_call_);
  } else if (has_succeeded && sim_.fault(sim_.scenario.gateway_fault)) {
    next_call_ = within(3 * (terms_.lease + terms_.stop));
  }
  exit_process();
  rearm();
}

bool ShellScript::acquire(Process& process) {
  for (std::size_t left = gateways_.size(); left > 0 && process.alive(); --left) {
    const Kind kind = std::exchange(file_.next, Kind::restart);
    if (kind == Kind::restart) {
      note_request();
    }
    if (file_.series.empty()) {
      file_.series = fmt::format("5{:016x}", sim_.random.next());
    }
    GatewayCall request = request_for(kind);
    request.new_hold = file_.series + std::to_string(++file_.attempt);
    const std::string abandoned = std::exchange(file_.abandoned, request.new_hold);
    if (const auto reply = call(process, request, asked_.lease - 2 * step_)) {
      file_ = {.next = Kind::acquire,
               .hold = {reply->hold},
               .stop = asked_.stop,
               .series = file_.series,
               .attempt = file_.attempt,
               .abandoned = abandoned};
      hold_until_ =
          within(sim_.healed || sim_.planted(Plant::hold_id_reused) ? step_ : 3 * terms_.lease);
      return reply->kind == GatewayReply::Kind::held && report_held(*reply);
    }
  }
  return false;
}

bool ShellScript::renew(Process& process) {
  for (std::size_t attempt = 1; process.alive() && lease_left() > step_; ++attempt) {
    const Kind kind = std::exchange(file_.next, Kind::transfer);
    file_.hold.generation += kind == Kind::transfer ? 1 : 0;
    const Nanoseconds limit = lease_left() - step_ / 2;
    const auto reply = call(process, request_for(kind), may_repeat() ? limit : limit / 2);
    if (reply && reply->kind != GatewayReply::Kind::lost && lease_left().count() > 0) {
      sim_.counts.add(kind == Kind::transfer ? Seen::hold_transfers : Seen::gateway_renewals);
      const bool is_held = is_raised(*reply) && report_held(*reply);
      if (was_repeated_ && kind == Kind::renew && renews()) {
        file_.next = Kind::transfer;
      }
      return is_held;
    }
    if (reply && !(was_repeated_ && kind == Kind::transfer)) {
      break;
    }
    if (attempt % gateways_.size() == 0) {
      process.sleep(std::chrono::seconds(1));
    }
  }
  if (process.alive()) {
    note("has lost the lock");
    file_.next = Kind::restart;
  }
  return false;
}

bool ShellScript::release(Process& process) {
  const bool reuses = sim_.planted(Plant::hold_id_reused) && file_.hold.generation == 0;
  file_.next = reuses ? Kind::acquire : Kind::restart;
  // The real client waits at least 7 s. During the faults, a shorter limit makes more calls fail.
  const Nanoseconds limit =
      std::max<Nanoseconds>(terms_.lease / 2, std::chrono::seconds(sim_.healed ? 7 : 0));
  for (std::size_t left = gateways_.size(); left > 0 && process.alive(); --left) {
    const GatewayCall request = request_for(Kind::release);
    if (request.hold.id.empty() || call(process, request, limit)) {
      sim_.counts.add(Seen::releases);
      file_ = {};
      return true;
    }
  }
  return false;
}

// If the times are too short, the hold continues with its earlier deadline.
bool ShellScript::is_raised(const GatewayReply& reply) {
  const bool raises = file_.lease < asked_.lease || file_.stop < asked_.stop;
  file_.stop =
      reply.stop_timeout.value_or(std::chrono::ceil<std::chrono::milliseconds>(file_.stop));
  const bool is_long_enough = reply.kind == GatewayReply::Kind::held &&
                              ((reply.lease >= asked_.lease && file_.stop >= asked_.stop) ||
                               sim_.planted(Plant::unraised_terms_trusted));
  sim_.counts.add(is_long_enough ? Seen::terms_raised : Seen::terms_not_raised, raises ? 1 : 0);
  if (!is_long_enough) {
    note("cannot raise its timeouts");
    file_.token = reply.token;
    file_.next = Kind::renew;
  }
  return is_long_enough;
}

bool ShellScript::report_held(const GatewayReply& reply) {
  const FencingToken before = std::exchange(file_.token, reply.token);
  file_.lease = reply.lease;
  file_.since = sim_.planted(Plant::shell_lease_from_reply) ? host_.now() : sent_;
  if (lease_left() < std::min(2 * step_, reply.lease / 2)) {
    file_.next = Kind::restart;
    return false;
  }
  file_.next = Kind::renew;
  LockCheckers& checkers = sim_.checkers.lock(kLockName);
  if (before.value != 0 && checkers.holds.highest_told() > before) {
    sim_.findings.add(sim_.now(), "gaps", name_ + " continues its hold after another holder");
  }
  if (std::exchange(reported_, reply.token) != reply.token) {
    static_cast<void>(checkers.on_granted(name_, reply.token));
    check_grant(kLockName, reply.token.value);
  }
  served_ = served_ || sim_.healed;
  work_.start = file_.since;
  work_.limit = std::max<Nanoseconds>(file_.lease, asked_.lease) +
                std::max<Nanoseconds>(file_.stop, asked_.stop);
  // The record carries the gateway's drift limit, so a client with a worse clock needs a margin.
  work_.limit -= host_.drift_ppm() > kDriftPpm ? work_.limit / 100 : Nanoseconds(0);
  begin_work({{kLockName, reply.token.value}});
  return true;
}

GatewayCall ShellScript::request_for(Kind kind) const {
  return {.kind = kind,
          .name = kLockName,
          .timeout = asked_.lease,
          .stop_timeout = asked_.stop,
          .step = step_,
          .who = name_,
          .hold = file_.hold.id.empty() ? RemoteHold{file_.abandoned} : file_.hold,
          .token = file_.token,
          .abandoned = sim_.planted(Plant::later_holds_abandoned) ? file_.series + "9999999"
                                                                  : file_.abandoned};
}

std::optional<GatewayReply> ShellScript::call(Process& process, GatewayCall request,
                                              Nanoseconds limit) {
  constexpr std::array kVerbs{"check", "acquire", "restart", "renew", "transfer", "release"};
  if (!process.survives_output()) {
    return std::nullopt;
  }
  note("asks " + gateways_.front()->name() + " to " +
       kVerbs.at(static_cast<std::size_t>(request.kind)) + ' ' +
       std::string(request.hold.client().text) + ' ' + request.new_hold);
  sent_ = host_.now();
  reply_.reset();
  const auto on_reply = [this, number = ++calls_](const Result<GatewayReply>& reply) {
    const bool is_trusted = sim_.planted(Plant::old_generation_trusted) && reply &&
                            reply->hold == file_.hold.id && renews();
    if (const auto waiting = process_; waiting && (number == calls_ || is_trusted)) {
      reply_ = reply;
      waiting->deliver([] {});
    }
  };
  was_repeated_ = false;
  while (true) {
    request.limit = std::chrono::ceil<std::chrono::milliseconds>(limit * 3 / 4);
    send_gateway_call(*gateways_.front(), request, on_reply);
    const Nanoseconds share = may_repeat() && limit > std::chrono::seconds(2) ? limit / 2 : limit;
    await_reply(process, share);
    limit -= share;
    if (!process.alive() || reply_ || limit.count() == 0) {
      break;
    }
    note("repeats its request");
    was_repeated_ = true;
    sent_ = sim_.planted(Plant::shell_lease_from_repeat) ? host_.now() : sent_;
  }
  if (!process.survives_output()) {
    return std::nullopt;
  }
  if (reply_ && *reply_) {
    note("gets token " + std::to_string((*reply_)->token.value) + ' ' + (*reply_)->reason);
    return **reply_;
  }
  reply_ ? check_error(reply_->error()) : note("gets no reply");
  std::ranges::rotate(gateways_, gateways_.begin() + 1);
  return std::nullopt;
}

// The other injected bugs need frequent transfers, so their client repeats nothing, like 0.7.0.
bool ShellScript::may_repeat() const {
  return renews() && gateways_.size() == 1 &&
         (sim_.planted(Plant::none) || sim_.planted(Plant::shell_lease_from_repeat));
}

void ShellScript::await_reply(Process& process, Nanoseconds limit) {
  bool is_late = false;
  Timer timer(process, [&is_late] { is_late = true; });
  timer.set(process.steady_now() + limit);
  process.run_until([&] { return is_late || reply_.has_value(); });
}

Nanoseconds ShellScript::lease_left() const {
  return file_.lease - file_.lease / 100 - elapsed_for_holder(file_.since, host_.now());
}

void ShellScript::on_rebooted() {
  file_ = {};
  next_call_ = sim_.now() + step_;
}

void ShellScript::on_healed() {
  hold_until_ = std::min(hold_until_, sim_.now());
  next_call_ = std::min<Nanoseconds>(next_call_, sim_.now() + step_);
}

}  // namespace dexlock::sim
