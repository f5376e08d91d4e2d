// The bugs that can be injected into a server's part in forming or changing a group.

#include <algorithm>

#include "sim/runtime/server_plants.hpp"
#include "store/cell_access.hpp"
#include "store/kept_record.hpp"

namespace dexlock::sim {
namespace {

std::optional<Durable> sealed_record(SealedTables* tables, const std::string& name) {
  const auto text = tables != nullptr ? tables->records.get(name).value() : std::nullopt;
  const auto kept = text ? parse_kept(*text) : std::nullopt;
  return kept ? std::optional(kept->durable) : std::nullopt;
}

}  // namespace

void ServerPlants::before_group_request(ClientLine& request) {
  const auto* read = std::get_if<ReadSealed>(&request);
  if (sim_.planted(Plant::proposal_replaced) && std::holds_alternative<ProposeGroup>(request)) {
    disk_.edit().records.own.erase(meta_name("group"));
  } else if (auto* load = std::get_if<LoadRecords>(&request)) {
    change_load(*load);
  } else if (sim_.planted(Plant::loaded_by_first_answer) && read != nullptr &&
             server_.identity().sealed == read->epoch) {
    *disk_.edit().sealed = *first_sealed(read->epoch);
  }
}

void ServerPlants::after_group_request(const ClientLine& request) {
  DiskContents& contents = disk_.edit();
  const ServerIdentity& former = server_.identity();
  const auto* proposal = std::get_if<ProposeGroup>(&request);
  const auto* entry = std::get_if<EnterGroup>(&request);
  if (contents.replacements == before_.replacements) {
    // This puts back the metadata that was hidden.
    contents.records.own.insert(before_.records.own.begin(), before_.records.own.end());
    if (sim_.planted(Plant::vote_while_proposed) && proposal != nullptr && !former.proposed &&
        contents.records.own.contains(meta_name("group"))) {
      contents.records.own[meta_name("active")].text = proposal->group;
    }
  } else if (sim_.planted(Plant::boot_outlives_epoch)) {
    contents.boot = before_.boot;
  } else if (sim_.planted(Plant::begun_unloaded) && entry != nullptr && !former.proposed) {
    contents.records.own[meta_name("active")].text = entry->group.id;
  } else if (former.active) {
    unsealed_.edit() = before_;
  }
}

// Returns the tables of the first server that has sealed `epoch`, or null.
std::shared_ptr<SealedTables> ServerPlants::first_sealed(Epoch epoch) const {
  const auto at = std::ranges::find_if(
      sim_.servers, [&](const auto& server) { return server->identity().sealed == epoch; });
  return at != sim_.servers.end() ? (*at)->disk().contents().sealed : nullptr;
}

void ServerPlants::change_load(LoadRecords& load) {
  if (sim_.planted(Plant::loaded_again)) {
    disk_.edit().records.own.erase(meta_name("active"));
  }
  const auto source = first_sealed(Epoch{load.where.epoch.value - 1});
  for (SealedRecord& record : load.records) {
    const auto of_one = sealed_record(source.get(), record.name);
    if (sim_.planted(Plant::loaded_from_one) && of_one) {
      record = carried_over({{record.name, *of_one, {}}}, 1, load.where.epoch);
    } else if (sim_.planted(Plant::loaded_without_holders) && record.durable.value) {
      record.durable.value.edit().holders.clear();
    }
  }
}

// For a while, the server answers requests of the new epoch as the member that it was before.
std::optional<Answer> ServerPlants::answer_as_former_member(const KeyRequest& asked) {
  if (!sim_.planted(Plant::former_member_counted) ||
      disk_.wall_now() - before_.touched > 4 * sim_.scenario.lease) {
    return std::nullopt;
  }
  auto former = sealed_record(before_.sealed.get(), asked.key);
  if (!former || former->promised.epoch >= asked.where.epoch.value || !sim_.fault(500'000)) {
    return std::nullopt;
  }
  former->promised = zero_ballot(asked.where.epoch);
  SoftState soft;
  const BootId boot{before_.boot};
  const Step step = apply(*former, soft, boot, asked.request);
  return Answer{step.verdict, state_of(*former, soft, boot)};
}

}  // namespace dexlock::sim
