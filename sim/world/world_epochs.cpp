// How a simulated group gets other members while everything goes on: operators decide, seal, load
// and begin, are killed in between, and are followed by others who complete it.
#include <algorithm>
#include <array>
#include <utility>

#include "lock/quorum.hpp"
#include "sim/base/draw.hpp"
#include "sim/world/world.hpp"

namespace dexlock::sim {
namespace {

constexpr std::uint32_t kOperatorKilled = 100'000;  // after each step
constexpr std::uint32_t kMemberLost = 500'000;

}  // namespace

FakeServer& World::any_server() {
  const bool former = context_.present > 0 && happens(context_.random, 500'000);
  return any_member(context_.present - (former ? 1 : 0));
}

FakeServer& World::any_member(std::size_t epoch) {
  auto& members = servers_[epoch];
  std::size_t index = context_.random.below(members.size());
  while (!members[index]) {  // a majority is there
    index = (index + 1) % members.size();
  }
  return *members[index];
}

bool World::epoch_is_complete() const {
  return etcd_ ||
         std::ranges::all_of(servers_.back(), [](const auto& one) { return one != nullptr; });
}

void World::reconfigure() {
  if (epoch_is_complete()) {
    decide_epoch();
  }
  go_on_with_epoch();
}

// As many servers, or three, or five. Often because one is lost for good.
void World::decide_epoch() {
  Members& old = context_.epochs.back();
  const std::array sizes{old.servers, std::size_t{3}, std::size_t{5}};
  const std::size_t servers = std::min(sizes[context_.random.below(sizes.size())], kServersLater);
  FakeServer& lost = any_member(context_.present);
  if (lost.read() && old.damaged + majority(old.servers) < old.servers &&
      happens(context_.random, kMemberLost)) {
    context_.counts.add(Seen::members_lost);
    context_.log.line(context_.now(), lost.name() + " is lost for good");
    lost.lose();
  }
  context_.epochs.push_back({.epoch = Epoch{old.epoch.value + 1}, .servers = servers});
  context_.registers.on_epoch(context_.epochs.back().epoch, servers);
  servers_.emplace_back(servers);
}

void World::go_on_with_epoch() {
  if (context_.healed || epoch_is_complete() || !bring_epoch_on() ||
      happens(context_.random, kOperatorKilled)) {
    return;
  }
  repair_later(Nanoseconds(scenario_.lease) / 50, [this] { go_on_with_epoch(); });
}

// One step of those that are possible now; false: none is.
bool World::bring_epoch_on() {
  auto& old = servers_[servers_.size() - 2];
  auto& next = servers_.back();
  const auto sealed = static_cast<std::size_t>(std::ranges::count_if(
      old, [](const auto& server) { return server->sealed() && server->read(); }));
  std::vector<std::function<bool()>> steps;
  for (auto& server : old) {
    if (!server->sealed() && server->read()) {
      steps.emplace_back([&server] {
        server->seal();
        return true;
      });
    }
  }
  const bool rash = context_.planted(Plant::loaded_unsealed) ||
                    (context_.planted(Plant::loaded_from_one) && sealed > 0);
  for (std::size_t member = 0; member < next.size(); ++member) {
    if ((!next[member] || context_.planted(Plant::loaded_again)) &&
        (sealed >= majority(old.size()) || rash)) {
      steps.emplace_back([this, member] { return load(member); });
    }
  }
  return !steps.empty() && steps[context_.random.below(steps.size())]();
}

// From any majority of the former members that are sealed, and lets it begin.
bool World::load(std::size_t member) {
  auto& old = servers_[servers_.size() - 2];
  auto& next = servers_.back();
  Members& members = context_.epochs.back();
  const std::size_t needed = context_.planted(Plant::loaded_from_one) ? 1 : majority(old.size());
  std::vector<SealedRecord> read;
  const std::size_t first = context_.random.below(old.size());
  for (std::size_t i = 0; i < old.size() && read.size() < needed; ++i) {
    const FakeServer& server = *old[(first + i) % old.size()];
    auto record = server.read();
    if (record && (server.sealed() || context_.planted(Plant::loaded_unsealed))) {
      read.push_back(std::move(*record));
    }
  }
  if (read.size() < needed) {
    return false;
  }
  const std::size_t counted = context_.planted(Plant::loaded_from_one) ? 1 : old.size();
  if (context_.planted(Plant::loaded_by_first_answer)) {
    std::fill(read.begin(), read.end(), SealedRecord(read.front()));
  }
  SealedRecord begins = carried_over(read, counted, members.epoch);
  if (context_.planted(Plant::begun_unloaded)) {
    begins.durable = absent_record(members.epoch);
  } else if (context_.planted(Plant::loaded_without_holders) && begins.durable.value) {
    begins.durable.value.edit().holders.clear();
  }
  if (next[member]) {
    next[member]->load(std::move(begins));
    return true;
  }
  next[member] = std::make_unique<FakeServer>(member, context_, members, std::move(begins));
  context_.log.line(context_.now(), next[member]->name() + " begins");
  const auto begun = static_cast<std::size_t>(
      std::ranges::count_if(next, [](const auto& server) { return server != nullptr; }));
  if (context_.present + 1 < servers_.size() && begun >= majority(next.size())) {
    context_.counts.add(Seen::epochs);
    context_.present = servers_.size() - 1;
    for (Actor* actor : context_.actors) {
      repair_later(Nanoseconds(scenario_.lease) / 4, [actor] { actor->follow(); });
    }
  }
  return true;
}

}  // namespace dexlock::sim
