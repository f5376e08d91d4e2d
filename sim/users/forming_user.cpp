#include "sim/users/forming_user.hpp"

#include <algorithm>
#include <atomic>
#include <utility>

#include "protocol/record/quorum.hpp"
#include "sim/runtime/server.hpp"

namespace dexlock::sim {

FormingUser::FormingUser(Host& host, std::vector<Server*> list)
    : User(host), list_(std::move(list)), next_(within(sim_.scenario.think_max)) {}

std::string FormingUser::state_text() const {
  std::string text = due() == Due::served ? "due to be served" : "due to get an explanation";
  text += remembered_ ? ", remembers " + *remembered_ : "";
  if (cluster_ != nullptr) {
    text += cluster_->group() ? ", has group " + cluster_->group()->id
                              : ", waits: " + cluster_->servers().assembly().waiting_for();
  }
  return text;
}

bool FormingUser::has_problems() const {
  return cluster_ != nullptr && !cluster_->servers().assembly().problems().empty();
}

void FormingUser::on_own_timer() {
  next_ = within(std::chrono::seconds(2));
  if (cluster_ != nullptr) {
    check_group(*cluster_);
  }
  // What an older process has seen of stores that were wiped since is outdated.
  if (sim_.healed && !began_healed_ && has_problems()) {
    exit_process();
    cluster_ = nullptr;
  }
  if (process_) {
    return;
  }
  if (sim_.fault(sim_.scenario.lose_file)) {
    host_.files.clear();
    remembered_.reset();
  }
  began_healed_ = sim_.healed;
  adopt(host_.spawn());
  process_->on_group_step = [this](const GroupStep& step) {
    if (step.kind == GroupStep::Kind::propose) {
      sim_.checkers.forming.on_formed_anew(name_, remembered_, sim_.now());
    }
  };
  process_->run([this, &process = *process_] { run_program(process); });
}

void FormingUser::check_group(const Cluster& cluster) {
  if (cluster.discovery().has_reported_group()) {
    sim_.checkers.forming.on_used(name_, remembered_, cluster.group()->id, sim_.now());
  }
}

void FormingUser::run_program(Process& process) {
  ClientContext context = host_.context();
  context.begins_anew = sim_.planted(Plant::group_memory_ignored);
  const LeaseSource source{
      std::make_shared<DrivenEngine>(process, context, Process::call_options()),
      std::make_shared<const LeaseContext>(context, name_)};
  const Cluster& cluster = source.engine->engine().cluster();
  cluster_ = &cluster;
  const auto lease = source.acquire({.name = process.name()}, {}, process.ended());
  if (!process.alive()) {
    return;
  }
  check_group(cluster);
  if (lease) {
    sim_.counts.add(Seen::forming_majorities);
    remembered_ = cluster.group()->id;
    served_ = served_ || sim_.healed;
    static_cast<void>((*lease)->release(std::chrono::seconds(1)));
  } else {
    note("gets the error: " + lease.error().text);
    sim_.counts.add(Seen::forming_refusals);
    refused_ = refused_ || (began_healed_ && lease.error().code == Errc::bad_config);
  }
}

void FormingUser::on_killed() { cluster_ = nullptr; }

void FormingUser::on_healed() {
  if (chance(500'000)) {
    kill();
  }
}

FormingUser::Due FormingUser::due() const {
  std::optional<Group> active;
  bool conflict = false;
  std::vector<std::string> incarnations;
  for (const Server* server : list_) {
    const ServerIdentity& identity = server->identity();
    incarnations.push_back(identity.incarnation);
    if (identity.active) {
      conflict = conflict || (active && active != identity.proposed);
      active = identity.proposed;
    }
  }
  std::ranges::sort(incarnations);
  std::size_t members = 0;
  for (const Server* server : list_) {
    const auto& proposed = server->identity().proposed;
    conflict =
        conflict || (proposed && (active ? proposed != active : proposed->members != incarnations));
    members += active && proposed == active ? 1U : 0U;
  }
  const auto saved = host_.context().memory.group();
  if (conflict || (active && active->members.size() != list_.size()) ||
      (saved && (!active || *saved != active->id))) {
    return Due::refused;
  }
  if (active) {
    return members >= majority(list_.size()) ? Due::served : Due::reported;
  }
  return sim_.scenario.shifted == 0 ? Due::served : Due::open;
}

bool FormingUser::is_satisfied() const {
  const bool reported = has_problems();
  if (!served_ && !refused_ && !reported) {
    return false;
  }
  switch (due()) {
    case Due::served:
      return served_;
    case Due::refused:
      return true;  // It may also have found a majority before the conflict arose.
    case Due::reported:
      return reported;
    case Due::open:
      break;
  }
  return false;
}

}  // namespace dexlock::sim
