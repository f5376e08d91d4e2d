#include "client/engine/member_search.hpp"

#include <algorithm>
#include <utility>

#include "protocol/paxos/abandonment.hpp"

namespace dexlock {
namespace {

// Returns the address that `group` records for the member `incarnation`, or an empty string.
std::string recorded_address(const Group& group, const std::string& incarnation) {
  const auto at = static_cast<std::size_t>(std::ranges::find(group.members, incarnation) -
                                           group.members.begin());
  return at < group.addresses.size() ? group.addresses[at] : "";
}

}  // namespace

bool has_address(const std::vector<ServerEntry>& entries, const std::string& address) {
  return std::ranges::find(entries, address, &ServerEntry::shown) != entries.end();
}

MemberSearch::MemberSearch(const ServerList& servers, const ChangeCompletion& completion,
                           std::vector<ServerEntry> listed, std::optional<Epoch> known_epoch,
                           OnAnswer on_answer, std::function<void(const Found&)> on_found,
                           std::function<void()> on_settled)
    : servers_(servers),
      completion_(completion),
      listed_(listed.empty() ? servers.config().servers : listed),
      known_epoch_(known_epoch),
      // A list that this host has saved may name one member twice, which the user cannot correct.
      has_replaced_addresses_(listed_ != servers.config().servers),
      probes_(
          servers.runtime(), servers.config(),
          {.on_found =
               [this, on_answer = std::move(on_answer), on_found = std::move(on_found)](
                   const ServerEntry& entry, const ServerIdentity& found,
                   SteadyTime::duration took) {
                 on_answer(entry, found);
                 add_members_of_later_change(found);
                 if (const auto index = servers_.is_moving() ? std::nullopt : place_for(found)) {
                   begun_epoch_ = found.active ? found.proposed->epoch : begun_epoch_;
                   on_found({*index, entry, found.incarnation, took});
                 }
               },
           .on_settled = std::move(on_settled)}) {
  add_known_addresses(listed_);
}

void MemberSearch::add_known_addresses(const std::vector<ServerEntry>& entries) {
  for (const ServerEntry& entry : entries) {
    if (!has_address(known_addresses_, entry.shown)) {
      known_addresses_.push_back(entry);
    }
  }
}

// The known group may be the remains of an epoch whose reachable members all missed its end.
void MemberSearch::add_members_of_later_change(const ServerIdentity& found) {
  const std::optional<Group>& group = servers_.group();
  if (group && found.proposed && found.proposed->id == group->id &&
      found.proposed->epoch > group->epoch) {
    add_known_addresses(
        parse_server_entries(found.proposed->addresses).value_or(std::vector<ServerEntry>()));
  }
}

// Members that never begin to vote, or that have no stores, may belong to an abandoned change.
std::optional<Group> MemberSearch::possibly_abandoned() const {
  const auto entered = servers_.voters() == 0 || completion_.has_tried()
                           ? servers_.assembly().half_entered()
                           : std::nullopt;
  if (!entered) {
    return servers_.assembly().lost_majority().empty() ? std::nullopt : servers_.group();
  }
  // A listed server may belong to another group by now, so no answer may name another group.
  const bool is_ours = std::ranges::all_of(servers_, [&](const GroupServer& server) {
    const auto* identity = server.state.greeting ? &server.state.greeting->identity : nullptr;
    return identity == nullptr || !identity->proposed || identity->proposed->id == entered->id;
  });
  return is_ours && servers_.assembly().may_follow(*entered) ? entered : std::nullopt;
}

void MemberSearch::update() {
  const std::optional<Group>& group = servers_.group();
  for (std::size_t member = 0; group && member < group->addresses.size(); ++member) {
    if (const auto entry = parse_server_entry(group->addresses[member])) {
      add_known_addresses({*entry});
    }
  }
  const auto change = possibly_abandoned();
  if (change) {  // Its predecessors know the outcome.
    add_known_addresses(parse_server_entries(change->before).value_or(std::vector<ServerEntry>()));
  }
  if (change && completion_.has_tried()) {  // It may have been completed, and followed by others.
    add_known_addresses(
        parse_server_entries(change->addresses).value_or(std::vector<ServerEntry>()));
  }
  std::vector<ServerEntry> spare = known_addresses_;
  bool missing = change.has_value();
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    const GroupServer& server = servers_[index];
    missing = missing || servers_.is_missing(index);
    const std::string reached =
        servers_.takes_requests(index)
            ? recorded_address(*group, server.state.greeting->identity.incarnation)
            : "";
    std::erase_if(spare, [&](const ServerEntry& entry) {
      return entry.shown == server.state.shown || entry.shown == reached;
    });
  }
  if (!missing || servers_.is_moving() || servers_.is_unusable()) {
    spare.clear();
  }
  probes_.probe(spare);
}

// A server of an earlier epoch must never be accepted here. After the loss of a majority, the lost
// servers may return and still form a majority of their own epoch.
std::optional<std::size_t> MemberSearch::place_for(const ServerIdentity& found) const {
  const std::optional<Group>& group = servers_.group();
  const auto change = possibly_abandoned();
  auto id = group ? std::optional(group->id) : servers_.remembered_group();
  auto least = std::max(group ? std::optional(group->epoch) : known_epoch_, begun_epoch_);
  // A change that only its joining servers have entered leaves the previous epoch working.
  const bool precedes_change = change && found.active && found.proposed &&
                               epoch_after_change(found.proposed->epoch) == change->epoch;
  if (change) {
    id = id.value_or(change->id);
    if (!group || is_after_loss(change->epoch)) {
      least = std::max(least, {precedes_change ? found.proposed->epoch : change->epoch});
    }
  }
  if (!id || !found.proposed || found.proposed->id != id || found.proposed->epoch == Epoch{1}) {
    return std::nullopt;
  }
  // A member that does not vote may know where the group has gone.
  const bool is_member = group && std::ranges::binary_search(group->members, found.incarnation);
  // So may a server that has left behind the change in which the known members are stuck.
  const bool is_last_lead =
      change && found.proposed->epoch >= change->epoch && !same_change(*found.proposed, *change);
  if (found.active != id && !is_member && !is_last_lead) {
    return std::nullopt;
  }
  const Epoch epoch = found.proposed->epoch;
  if (least && epoch < *least) {
    return std::nullopt;
  }
  const bool is_later = group && epoch > group->epoch;
  // The change may have begun without the listed servers, which may be unable to catch up.
  const bool has_begun_change = change && completion_.has_tried() && (!group || is_later) &&
                                found.active && same_change(*found.proposed, *change);
  const bool replaces_stuck_server = is_last_lead || precedes_change || has_begun_change;
  // Without a group, no votes have been counted, so a replacement that is stuck or down gives way.
  const bool leads_further = !group && (found.active || (change && epoch > change->epoch));
  const std::string recorded =
      recorded_address(found.active || !group ? *found.proposed : *group, found.incarnation);
  std::optional<std::size_t> chosen;
  std::optional<std::size_t> connecting;  // Its recorded address has not answered yet.
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    const GroupServer& server = servers_[index];
    // Sessions count votes by index, so a member keeps its index for the whole epoch.
    if (server.member == found.incarnation ||
        (server.state.greeting &&
         server.state.greeting->identity.incarnation == found.incarnation)) {
      // A member that is between two epochs is polled by reconnecting, so its address works even
      // while it is disconnected. Replacing the address would postpone completing the change.
      const bool answers =
          server.state.connected || (servers_.assembly().is_between(index) && !server.state.down);
      return answers || server.replacement ? std::nullopt : std::optional(index);
    }
    const bool is_stuck = replaces_stuck_server && servers_.assembly().is_between(index);
    // A server that is down no longer shows its change, so only `begun_epoch_` limits the epoch.
    const bool may_give_way = is_stuck || (server.state.down && begun_epoch_);
    const bool is_free = (servers_.is_missing(index) || is_stuck) && !server.replacement &&
                         (server.member.empty() || is_later || (leads_further && may_give_way));
    if (is_free && (server.state.shown == recorded || (least && !chosen))) {
      chosen = index;
    }
    if (server.state.shown == recorded && server.state.opening && !server.state.greeting &&
        server.member.empty()) {
      connecting = index;
    }
  }
  // In the place of another member, it would be listed twice.
  return chosen && connecting ? connecting : chosen;
}

// A server that the user has listed twice is a configuration error, which the assembly reports.
bool MemberSearch::is_reached_elsewhere(std::size_t index, const std::string& incarnation) const {
  for (std::size_t other = 0; other < servers_.size(); ++other) {
    const GroupServer& server = servers_[other];
    if (other != index && !incarnation.empty() && (has_replaced_addresses_ || server.replacement) &&
        (server.member == incarnation ||
         (server.state.greeting && server.state.greeting->identity.incarnation == incarnation))) {
      return true;
    }
  }
  return false;
}

bool MemberSearch::awaits_new_address() const {
  return has_replaced_addresses_ && std::ranges::any_of(servers_, &GroupServer::is_unheard);
}

}  // namespace dexlock
