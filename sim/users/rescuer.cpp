#include "sim/users/rescuer.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "client/admin/admin.hpp"
#include "protocol/record/quorum.hpp"
#include "sim/runtime/server.hpp"

namespace dexlock::sim {

Rescuer::Rescuer(Host& host, Fleet::Servers members, Reconfigurer::Announce announce)
    : User(host),
      members_(std::move(members)),
      group_(members_.front()->identity().proposed->id),
      idle_lock_(members_, 1, 0, sim_.random),
      announce_(std::move(announce)),
      survivors_(members_),
      next_step_(within(chance(300'000) ? kAtOnce : Nanoseconds(sim_.scenario.lease))) {
  for (const std::size_t left = 1 + sim_.random.below(majority(members_.size()) - 1);
       survivors_.size() > left;) {
    Server* const doomed = survivors_[sim_.random.below(survivors_.size())];
    std::erase(survivors_, doomed);
  }
}

std::optional<Nanoseconds> Rescuer::own_timer() const {
  return process_ || stage_ == Stage::done ? std::nullopt : std::optional(next_step_);
}

void Rescuer::on_own_timer() {
  next_step_ = within(sim_.scenario.lease);
  if (stage_ == Stage::survivors_down) {
    lose_majority();
  }
  if (stage_ == Stage::healthy && chance(500'000)) {
    stop_survivors();
    return;
  }
  adopt(host_.spawn());
  process_->run([this, &process = *process_] {
    if (stage_ == Stage::recovered) {
      await_retirement(process);
    } else {
      stage_ == Stage::healthy ? raise_tokens(process) : recover(process);
    }
  });
}

void Rescuer::stop_survivors() {
  stage_ = Stage::survivors_down;
  for (Server* server : survivors_) {
    if (server->is_up()) {
      server->crash();
    }
  }
}

// The survivors go down in the middle of the first or the second jump.
void Rescuer::raise_tokens(Process& process) {
  process.on_group_step =
      [this, steps = 1 + sim_.random.below(3 * members_.size())](const GroupStep&) mutable {
        if (--steps == 0) {
          stop_survivors();
        }
      };
  const auto raised = raise_epoch(process, host_.context(), Epoch{3 * kEpochsLeftOut});
  note(raised ? "has raised the tokens" : raised.error().text);
}

void Rescuer::lose_majority() {
  note("loses a majority of the servers");
  stage_ = Stage::majority_lost;
  // A recovery may forget changes. It must still keep holders apart and tokens increasing.
  for (const char* checker : {"chain", "linearizable", "values", "releases", "jobs", "evictions"}) {
    sim_.findings.ignore(checker);
  }
  for (Server* server : members_) {
    std::ranges::count(survivors_, server) == 0 ? server->lose() : server->start();
  }
  list_ = survivors_;
  for (const std::size_t size = list_.size() < 3 && chance(700'000) ? 3 : 5; list_.size() < size;) {
    list_.push_back(&sim_.add_server(members_.front()->kind()));
  }
}

void Rescuer::recover(Process& process) {
  process.on_group_step = [this, &process](const GroupStep&) {
    if (!sim_.scenario.calm && sim_.fault(50'000)) {
      process.kill();
    }
  };
  ReconfigurationOptions options;
  options.from = fmt::format("{}", fmt::join(addresses_of(members_), " "));
  // Once a server has entered the recovery, a plain reconfigure must complete it.
  if (std::ranges::none_of(list_, [this](const Server* server) {
        const auto& entered = server->identity().proposed;
        return entered && std::ranges::count(entered->addresses, list_.back()->address()) > 0;
      })) {
    options.from_minority = group_;
    options.longest_timeout =
        (sim_.scenario.lease + sim_.scenario.stop) * sim_.scenario.lease_times_max;
  }
  note(options.from_minority ? "runs reconfigure --from-minority" : "runs reconfigure");
  const auto change =
      prepare_reconfiguration(process, host_.context_for(addresses_of(list_)), options);
  const auto result = change ? (*change)->run() : std::unexpected(change.error());
  if (!process.alive()) {
    return;
  }
  if (!result) {
    last_error_ = result.error().text;
    note(last_error_);
    return;
  }
  note("has recovered the group");
  for (Server* server : members_) {
    if (std::ranges::count(survivors_, server) == 0 && chance(700'000)) {
      returning_.push_back(server);
    }
  }
  stage_ = returning_.empty() ? Stage::done : Stage::recovered;
  sim_.counts.add(Seen::recoveries);
  if (const auto loss = idle_lock_.find_loss(list_)) {
    sim_.findings.add(sim_.now(), "membership", "after the recovery, " + *loss);
  }
  announce_(list_);
}

// A whole majority that came back at once could grant locks until a client has seen both sides.
void Rescuer::await_retirement(Process& process) {
  Server& server = *returning_.back();
  last_error_ = server.name() + " has come back, and still votes";
  server.come_back();
  const ClientContext context = host_.context_for(addresses_of(list_));
  const auto inspector = make_inspector(process, context, {});
  static_cast<void>(inspector->lock(kLockName));
  const std::string address = addresses_of({&server}).front();
  for (const std::string& problem : inspector->check_lost_servers()) {
    note(problem);
    if (problem.ends_with("dex-lock retire " + address)) {
      const auto retired = retire_server(process, context, address);
      note(retired ? "has retired " + address : retired.error().text);
    }
  }
  const auto& group = server.identity().proposed;
  if (!group || std::ranges::count(group->members, server.identity().incarnation) == 0) {
    sim_.counts.add(Seen::retirements);
    returning_.pop_back();
    stage_ = returning_.empty() ? Stage::done : stage_;
    next_step_ = within(kAtOnce);
  }
}

}  // namespace dexlock::sim
