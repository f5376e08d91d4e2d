#include "client/ops/lock_operation.hpp"

#include <algorithm>
#include <utility>

#include "client/engine/lock_driver.hpp"
#include "client/engine/quorum_status.hpp"
#include "protocol/record/key_file_name.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kSlowServersRecheck{1'000};

}  // namespace

LockOperation::LockOperation(Engine& engine, std::string name, Memory memory)
    : engine_(engine),
      name_(std::move(name)),
      memory_(memory),
      started_(engine.runtime().steady_now()),
      timer_(engine.runtime(), [this] { check_deadline(); }) {}

void LockOperation::run_step(Step step, Then then) {
  step_ = std::move(step);
  then_ = std::move(then);
  set_step_limit(step_.limit);
  slow_servers_.set(step_.awaits_slow_servers.count() > 0
                        ? runtime().steady_now() + step_.awaits_slow_servers
                        : SteadyTime::max());
  if (!std::exchange(is_entering_, true)) {
    enter_engine();
  } else if (error_ && engine_.has_failed()) {
    finish_step(false);
  } else if (is_ready_) {
    on_ready();
  } else {
    check_servers();
  }
}

void LockOperation::enter_engine() {
  const auto enter = alive_.only([this](std::optional<SeenLock> seen) {
    seen_ = std::move(seen);
    engine_.enter(*this);
    if (!is_ready_) {
      check_servers();
    }
  });
  const std::string file = key_file_name(name_);
  const bool ignores = memory_ == Memory::ignore;
  if (auto recent = ignores ? std::nullopt : engine_.seen().recall(file, runtime().steady_now());
      recent || ignores) {
    runtime().post([enter = enter, recent]() mutable { enter(std::move(recent)); });
    return;
  }
  engine_.with_files([enter, memory = engine_.context().memory, file] {
    return [enter = enter, seen = memory.seen(file)]() mutable { enter(std::move(seen)); };
  });
}

void LockOperation::on_ready() {
  is_ready_ = true;
  if (!then_) {
    return;
  }
  if (const auto begin = std::exchange(step_.begin, nullptr)) {
    begin();
  }
  check_servers();
}

void LockOperation::on_change(std::size_t server) {
  if (driver_) {
    driver_->recall(server);
  }
  check_servers();
}

void LockOperation::check_servers() {
  if (then_ && step_.on_change) {
    step_.on_change();
  }
  if (then_ && step_.ends_if_hopeless && is_hopeless() && !may_be_slow()) {
    finish_step(false);
  }
}

void LockOperation::check_refusals() {
  if ((step_.ends_if_hopeless || step_.ends_if_refused) && must_correct(failure().code) &&
      is_hopeless()) {
    finish_step(false);
  }
}

bool LockOperation::may_be_slow() const {
  return slow_servers_.expiry() != SteadyTime::max() &&
         !is_quorum_refused(cluster(), name_, started_);
}

// The driver's events still reach the step until its continuation runs, so that the continuation
// sees all the effects of one reply.
void LockOperation::finish_step(bool ended) {
  if (then_) {
    timer_.cancel();
    slow_servers_.cancel();
    hurry_.cancel();
    later([this, ended, then = std::exchange(then_, nullptr)] {
      step_ = {};
      then(ended);
    });
  }
}

void LockOperation::fail_step(Error error) {
  if (!error_) {
    error_ = std::move(error);
  }
  finish_step(false);
}

void LockOperation::set_step_limit(TimeLimit limit) {
  if (then_) {
    deadline_.emplace(cluster(), name_, limit, step_.silence);
    timer_.set_after(limit.least);
  }
}

void LockOperation::check_deadline() {
  auto left = deadline_ ? deadline_->next_check() : std::chrono::milliseconds(0);
  if (left.count() == 0 && step_.limit.may_grow() &&
      cluster().servers().awaits_first_handshakes() && !cluster().servers().is_local() &&
      may_be_slow()) {
    const auto rest = slow_servers_.expiry() - runtime().steady_now();
    left = std::min(std::chrono::floor<std::chrono::milliseconds>(rest), kSlowServersRecheck);
  }
  left.count() > 0 ? timer_.set_after(left) : finish_step(false);
}

std::vector<std::size_t> LockOperation::old_handshakes() const {
  const ServerList& servers = cluster().servers();
  std::vector<std::size_t> old;
  if (servers.has_majority() || !cluster().discovery().settled()) {
    return old;
  }
  for (std::size_t index = 0; index < servers.size(); ++index) {
    const ConnectionState& state = servers[index].state;
    if (state.connected && !servers.assembly().votes(index) && state.opened < started_) {
      old.push_back(index);
    }
  }
  return old;
}

bool LockOperation::renew_old_handshakes() {
  if (old_handshakes().empty()) {
    return false;
  }
  later([this] {
    for (const std::size_t index : old_handshakes()) {
      cluster().discovery().renew_handshake(index);
    }
  });
  return true;
}

void LockOperation::later(Runtime::Task task) { runtime().post(alive_.only(std::move(task))); }

LockDriver& LockOperation::drive(Claim claim, Terms terms, Nanoseconds step, std::string who,
                                 const OwnerState& state, std::string reservation_key) {
  return drive({.name = name_,
                .setup = {.claim = claim,
                          .terms = terms,
                          .who = std::move(who),
                          .queues = true,
                          .reservation_key = std::move(reservation_key),
                          .step = step,
                          .poll_min = cluster().config().servers.front().capabilities.min_poll},
                .seen = seen_},
               [this, &state](const Saved& saved) {
                 const auto written = state.save(saved);
                 if (!written) {
                   fail_step(written.error());
                 }
                 return written.has_value();
               });
}

LockDriver& LockOperation::drive_as_bystander(bool queues) {
  return drive(
      {.name = name_,
       .setup = {.claim = {.client = runtime().new_client_id()},
                 .terms = {.lease = kShortestLease},
                 .queues = queues,
                 .fences = true},  // The record must keep naming a holder that has to be fenced.
       .seen = seen_},
      {});
}

LockDriver& LockOperation::drive(const LockDriverOptions& options,
                                 std::function<bool(const Saved&)> save) {
  const auto on_event = [this](const Event& event) {
    if (step_.on_event) {
      step_.on_event(event);
    }
  };
  const auto on_fault = [this] { check_refusals(); };
  driver_ = std::make_unique<LockDriver>(cluster(), options,
                                         LockDriver::Handlers{on_event, std::move(save), on_fault});
  return *driver_;
}

void LockOperation::run_release_step(TimeLimit limit, Then then) {
  const auto on_released = [this](const Event& event) {
    if (std::holds_alternative<Released>(event)) {
      end_step();
    }
  };
  run_step({.limit = limit, .begin = [this] { driver_->release(); }, .on_event = on_released},
           std::move(then));
}

void LockOperation::drop_driver() {
  driver_.reset();
  if (!engine_.has_failed()) {
    error_.reset();
  }
}

void LockOperation::remember_seen() {
  if (!driver_) {
    return;
  }
  seen_ = driver_->seen();
  engine_.with_files(
      [memory = engine_.context().memory, file = key_file_name(name_), seen = *seen_] {
        memory.remember_seen(file, seen);
        return Runtime::Task();
      });
}

bool LockOperation::is_hopeless() const { return is_quorum_hopeless(cluster(), name_, started_); }

Error LockOperation::failure() const {
  return error_ ? *error_ : explain_no_quorum(cluster(), name_);
}

Error cloned_client_error() {
  return Error{Errc::store_damaged,
               "this lock cannot be used, because two clients with the same identity wrote "
               "conflicting records; check for a cloned machine"};
}

}  // namespace dexlock
