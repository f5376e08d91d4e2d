#include "sim/users/owner_script.hpp"

#include <algorithm>
#include <array>

#include "client/backends/cas/rules/recovery.hpp"
#include "client/backends/ssh/rules/shell_acceptor.hpp"
#include "protocol/record/longer_terms.hpp"
#include "sim/users/varied_terms.hpp"

namespace dexlock::sim {

OwnerScript::OwnerScript(Host& host, const std::string& name, const std::string& reservation_key)
    : User(host) {
  use_locks({name});
  options_.name = name;
  options_.reservation_key = reservation_key;
  options_.timeout = terms_.lease;
  options_.stop_timeout = terms_.stop;
  options_.sharing = sharing_;
  options_.step = std::chrono::floor<std::chrono::milliseconds>(
      between(sim_.random, terms_.lease / 12, terms_.lease / 3));
  varies_terms_ = varies_terms(sim_);
  options_.step /= varies_terms_ ? 2 : 1;
  options_.delay = chance(100'000) ? options_.step / 2 : std::chrono::milliseconds(0);
  began_ = host_.now().boot;
  next_call_ = within(sim_.scenario.think_max);
}

std::string OwnerScript::state_text() const {
  constexpr std::array kCommands{"get-lock", "release-lock", "handover", "init-lock"};
  return std::string(process_ ? "in " : "about to call ") +
         kCommands[static_cast<std::size_t>(command_)];
}

std::optional<Nanoseconds> OwnerScript::own_timer() const {
  return satisfied_ || process_ ? std::nullopt : std::optional(next_call_);
}

User::Tokens OwnerScript::believed() const {
  const bool holds = loaded_ && loaded_->token.value != 0 &&
                     LeaseDeadline(loaded_->start, loaded_->lease).holds(host_.now());
  return holds ? Tokens{{options_.name, loaded_->token.value}} : Tokens();
}

void OwnerScript::on_own_timer() {
  if (command_ == Command::get && work_.on && sim_.now() >= hold_until_) {
    command_ = sim_.fault(200'000) && !has_judged_queue(sim_.scenario) ? Command::handover
               : sim_.fault(50'000)                                    ? Command::init
                                                                       : Command::release;
  }
  if (command_ != Command::get) {
    end_work();
  }
  choose_terms();
  sim_.counts.add(Seen::calls);
  adopt(host_.spawn());
  note(state_text());
  process_->run([this, &process = *process_] { run_command(process); });
}

void OwnerScript::choose_terms() {
  if (varies_terms_) {
    const Terms terms = draw_terms(sim_, terms_, work_.on);
    options_.timeout = terms.lease;
    options_.stop_timeout = terms.stop;
  }
}

// The work of a script does not use its stop timeout, so only the record can show that it is short.
void OwnerScript::check_terms(const GetOutcome& outcome) {
  const Holder* holder =
      sim_.checkers.lock(options_.name).newest().find(FencingToken{outcome.token});
  if (holder != nullptr && holder->client.text != kStandInClient &&
      !is_as_long(holder->terms, {.lease = options_.timeout, .stop = options_.stop_timeout})) {
    sim_.findings.add(sim_.now(), "holds",
                      name_ + " holds the lock with shorter timeouts than it asked for");
  }
}

void OwnerScript::damage_files(const OwnerState& state) {
  if (sim_.fault(sim_.scenario.lose_file)) {
    host_.files.lose(chance(700'000) ? "owners" : "seen");
  }
  if (sim_.fault(sim_.scenario.tear_file)) {
    auto whole = state.load();
    host_.files.tear(chance(700'000) ? "owners" : "seen");
    if (whole && !state.load() && sim_.planted(Plant::torn_file_believed)) {
      whole->start = host_.now();
      static_cast<void>(state.save(*whole));
    }
  }
}

namespace {

// Does what is_still_held() does for the real command, which may stall after it has its outcome.
void check_lease_again(Result<GetOutcome>& outcome, OwnedLock& lock, Instant now) {
  if (!outcome || !outcome->held || !lock.reported) {
    return;
  }
  const Nanoseconds left = lock.reported->deadline.remaining(now);
  if (left > lock.reported->margin) {
    outcome->left = std::chrono::floor<std::chrono::milliseconds>(left);
    return;
  }
  if (const auto saved = lock.state.load()) {
    static_cast<void>(lock.state.save(given_up(*saved)));
  }
  outcome = GetOutcome{.reason = "lost: the call took too long to finish"};
}

}  // namespace

void OwnerScript::run_command(Process& process) {
  const ClientContext& context = host_.context();
  OwnedLock lock{.name = options_.name,
                 .owner = {.key = name_, .shown = name_, .command = {}, .began = began_},
                 .who = {},
                 .state = OwnerState(context.paths.state(), key_file_name(options_.name), name_)};
  damage_files(lock.state);
  const std::optional<Saved> saved = lock.state.load();
  // The checkers recognize the owner by this text, even if its client ID is never saved.
  lock.who = name_ + ' ' + (saved ? std::string(saved->client.text) : process.name());
  if (command_ == Command::get) {
    // The saved lease counts as held, because get-lock reports it if no server answers.
    loaded_ = saved;
    if (believed().empty()) {
      note_request();
    }
    check_holds();
    loaded_.reset();
  } else if (saved) {
    sim_.checkers.lock(lock.name).on_releasing(saved->client);
  }

  Remarks remarks;
  DrivenEngine engine(process, context, Process::call_options());
  if (command_ == Command::get) {
    auto outcome = engine.run<GetOutcome>([&](Engine& on, auto done) {
      return start_get_lock(on, lock, options_, remarks, std::move(done));
    });
    if (process.alive()) {
      check_lease_again(outcome, lock, host_.now());
      on_got(outcome, lock);
    }
  } else if (command_ == Command::handover) {
    const auto outcome = engine.run<ChangeOutcome>([&](Engine& on, auto done) {
      return start_handover(on, lock, std::nullopt, std::move(done));
    });
    if (process.alive()) {
      sim_.counts.add(Seen::handovers, outcome && outcome->done ? 1 : 0);
      command_ = Command::release;
      end_call(kAtOnce);
    }
  } else {
    const auto start = command_ == Command::init ? start_init_lock : start_release_lock;
    const auto outcome = engine.run<void>(
        [&](Engine& on, auto done) { return start(on, lock, remarks, std::move(done)); });
    if (process.alive() && outcome) {
      on_released(lock);
    } else if (process.alive()) {
      check_error(outcome.error());
      end_call(options_.step);
    }
  }
}

void OwnerScript::on_got(const Result<GetOutcome>& outcome, const OwnedLock& lock) {
  const bool raises =
      work_.on && !is_as_long(terms_in_force(lock.saved),
                              {.lease = options_.timeout, .stop = options_.stop_timeout});
  sim_.counts.add(outcome && outcome->held ? Seen::terms_raised : Seen::terms_not_raised,
                  raises ? 1 : 0);
  if (!outcome || !outcome->held) {
    outcome ? note("does not hold the lock: " + outcome->reason) : check_error(outcome.error());
    sim_.counts.add(Seen::losses, work_.on ? 1 : 0);
    end_work();
    give_up_sometimes();
    end_call(options_.step);
    return;
  }
  if (std::exchange(token_, outcome->token) != outcome->token) {
    sim_.checkers.lock(lock.name).on_granted(lock.saved.client, FencingToken{token_});
    check_grant(lock.name, token_);
    hold_until_ = within(sim_.healed ? options_.step : sim_.scenario.hold_max);
  }
  check_terms(*outcome);
  served_ = served_ || sim_.healed;
  work_.start = host_.now();
  work_.limit = outcome->left;
  begin_work({{lock.name, token_}});
  // A script raises its timeout before a long step, which may even outlast the new one.
  end_call(raises && sim_.fault(500'000)
               ? within(2 * outcome->left) - sim_.now()
               : std::clamp<Nanoseconds>(hold_until_ - sim_.now(), kAtOnce, options_.step));
}

void OwnerScript::on_released(const OwnedLock& lock) {
  note("has released");
  LockCheckers& checkers = sim_.checkers.lock(lock.name);
  if (command_ == Command::release) {
    sim_.counts.add(Seen::releases);
    checkers.on_released(lock.saved.client);
    for (const Holder& holder : checkers.newest().holders) {
      // A stand-in has the name of the holder that it replaces.
      if (holder.who == lock.who && holder.client.text != kStandInClient) {
        checkers.on_released(holder.client);
      }
    }
  }
  command_ = Command::get;
  satisfied_ = served_;
  end_call(sim_.healed ? options_.step : within(sim_.scenario.think_max) - sim_.now());
}

// A script that has had enough calls release-lock without knowing whether it holds anything.
void OwnerScript::give_up_sometimes() {
  if (command_ == Command::get && sim_.fault(process_ ? 100'000 : 500'000)) {
    command_ = Command::release;
  }
}

void OwnerScript::end_call(Nanoseconds pause) {
  exit_process();
  next_call_ = sim_.now() + pause;
  rearm();
}

void OwnerScript::on_killed() {
  give_up_sometimes();
  next_call_ = sim_.now() + options_.step;
}

void OwnerScript::on_rebooted() {
  command_ = Command::get;
  began_ = host_.now().boot;
  next_call_ = sim_.now() + options_.step;
}

void OwnerScript::on_healed() {
  hold_until_ = std::min(hold_until_, sim_.now());
  next_call_ = std::min<Nanoseconds>(next_call_, sim_.now() + options_.step);
}

}  // namespace dexlock::sim
