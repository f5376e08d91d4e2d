// How a cluster finds a member at another address. Members are recognized by the IDs of their
// stores. An address is only a way to reach one, and different hosts may need different addresses.
#include <algorithm>
#include <utility>

#include "client/engine/cluster.hpp"
#include "protocol/paxos/abandonment.hpp"

namespace dexlock {
namespace {

// An address from the configuration gets at least this long to answer before it is replaced.
constexpr std::chrono::milliseconds kLastTryLeast{500};

bool has_address(const std::vector<ServerEntry>& entries, const std::string& address) {
  return std::ranges::find(entries, address, &ServerEntry::shown) != entries.end();
}

// Returns the address that `group` records for the member `incarnation`, or an empty string.
std::string recorded_address(const Group& group, const std::string& incarnation) {
  const auto at = static_cast<std::size_t>(std::ranges::find(group.members, incarnation) -
                                           group.members.begin());
  return at < group.addresses.size() ? group.addresses[at] : "";
}

}  // namespace

void Cluster::add_known_addresses(const std::vector<ServerEntry>& entries) {
  for (const ServerEntry& entry : entries) {
    if (!has_address(known_addresses_, entry.shown)) {
      known_addresses_.push_back(entry);
    }
  }
}

bool Cluster::is_missing(std::size_t index) const {
  const Server& server = servers_[index];
  if (server.connected) {
    return !assembly_.votes(index);
  }
  return server.down ||
         (server.opening && runtime_.steady_now() - server.opened >= kSlowConnection);
}

bool Cluster::may_be_replaced(std::size_t index) const {
  return moves_ || servers_[index].replacement || search_.is_under_way();
}

bool Cluster::has_lost_majority() const {
  const auto is_new_lead = [this](const Server& server) {
    return has_replaced_addresses_ && !server.greeting && !server.down;
  };
  return !moves_ && !search_.is_under_way() && std::ranges::none_of(servers_, is_new_lead) &&
         !assembly_.lost_majority().empty();
}

// Members that never begin to vote, or that have no stores, may belong to an abandoned change.
std::optional<Group> Cluster::possibly_abandoned() const {
  const auto entered = voters() == 0 || completions_ > 0 ? assembly_.half_entered() : std::nullopt;
  if (!entered) {
    return assembly_.lost_majority().empty() ? std::nullopt : group();
  }
  // A listed server may belong to another group by now, so all of them have to agree.
  const bool is_ours = std::ranges::all_of(servers_, [&](const Server& server) {
    const auto* identity = server.greeting ? &server.greeting->identity : nullptr;
    return identity != nullptr ? !identity->proposed || identity->proposed->id == entered->id
                               : server.down || options_.remembered_group == entered->id;
  });
  return is_ours ? entered : std::nullopt;
}

void Cluster::search_addresses() {
  for (std::size_t member = 0; group() && member < group()->addresses.size(); ++member) {
    if (const auto entry = parse_server_entry(group()->addresses[member])) {
      add_known_addresses({*entry});
    }
  }
  const auto change = possibly_abandoned();
  if (change) {  // Its predecessors know the outcome.
    add_known_addresses(parse_server_entries(change->before).value_or(std::vector<ServerEntry>()));
  }
  if (change && completions_ > 0) {  // It may have been completed, and followed by others.
    add_known_addresses(
        parse_server_entries(change->addresses).value_or(std::vector<ServerEntry>()));
  }
  std::vector<ServerEntry> spare = known_addresses_;
  bool missing = change.has_value();
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    const Server& server = servers_[index];
    missing = missing || is_missing(index);
    const std::string reached =
        takes_requests(index) ? recorded_address(*group(), server.greeting->identity.incarnation)
                              : "";
    std::erase_if(spare, [&](const ServerEntry& entry) {
      return entry.shown == server.shown || entry.shown == reached;
    });
  }
  if (!missing || moves_ || told_fatal_) {
    spare.clear();
  }
  search_.probe(spare);
}

// A server of an earlier epoch must never be accepted here. After the loss of a majority, the lost
// servers may return and still form a majority of their own epoch.
std::optional<std::size_t> Cluster::place_for(const ServerIdentity& found) const {
  const auto change = possibly_abandoned();
  auto id = group() ? std::optional(group()->id) : options_.remembered_group;
  auto least = group() ? std::optional(group()->epoch) : options_.known_epoch;
  // A change that only its joining servers have entered leaves the previous epoch working.
  const bool precedes_change = change && found.active && found.proposed &&
                               epoch_after_change(found.proposed->epoch) == change->epoch;
  if (change) {
    id = id.value_or(change->id);
    if (!group() || is_after_loss(change->epoch)) {
      least = std::max(least, {precedes_change ? found.proposed->epoch : change->epoch});
    }
  }
  if (!id || !found.proposed || found.proposed->id != id || found.proposed->epoch == Epoch{1}) {
    return std::nullopt;
  }
  // A member that does not vote may know where the group has gone.
  const bool is_member = group() && std::ranges::binary_search(group()->members, found.incarnation);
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
  const bool is_later = group() && epoch > *least;
  const std::string recorded =
      recorded_address(found.active || !group() ? *found.proposed : *group(), found.incarnation);
  std::optional<std::size_t> chosen;
  std::optional<std::size_t> connecting;  // Its recorded address has not answered yet.
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    const Server& server = servers_[index];
    // Sessions count votes by index, so a member keeps its index for the whole epoch.
    if (server.member == found.incarnation ||
        (server.greeting && server.greeting->identity.incarnation == found.incarnation)) {
      // A member that is between two epochs is polled by reconnecting, so its address works even
      // while it is disconnected. Replacing the address would postpone completing the change.
      const bool answers = server.connected || (assembly_.is_between(index) && !server.down);
      return answers || server.replacement ? std::nullopt : std::optional(index);
    }
    const bool is_free =
        (is_missing(index) || ((is_last_lead || precedes_change) && assembly_.is_between(index))) &&
        !server.replacement && (server.member.empty() || is_later);
    if (is_free && (server.shown == recorded || (least && !chosen))) {
      chosen = index;
    }
    if (server.shown == recorded && server.opening && !server.greeting && server.member.empty()) {
      connecting = index;
    }
  }
  // In the place of another member, it would be listed twice.
  return chosen && connecting ? connecting : chosen;
}

void Cluster::on_found(const ServerEntry& entry, const ServerIdentity& found,
                       Clock::duration took) {
  const auto index = moves_ ? std::nullopt : place_for(found);
  if (!index) {
    return;
  }
  Server& server = servers_[*index];
  server.member = found.incarnation;
  if (server.connected || assembly_.is_between(*index) ||
      !has_address(options_.listed, server.shown)) {
    replace_address(*index, entry);
    return;
  }
  // The server may just have come back at all its addresses, and the configured one is preferred.
  server.replacement = entry;
  server.link->close();
  open(server);
  server.greet_by = server.opened + std::max<Clock::duration>(kLastTryLeast, 2 * took);
  schedule_timer();
}

void Cluster::replace_address(std::size_t index, ServerEntry entry) {
  Server& server = servers_[index];
  server.replacement.reset();
  if (has_address(options_.config.servers, entry.shown)) {
    return;
  }
  disconnect(index);
  hold_back_sent(index, server.shown + ": is no longer a member of the group");
  server.shown = entry.shown;
  server.greeting.reset();
  server.down.reset();
  server.failures = 0;
  assembly_.on_new_address(index, entry.shown);
  options_.config.servers[index] = std::move(entry);
  has_moved_ = true;
  has_replaced_addresses_ = true;
  close_overdue(server);
  former_links_.push_back(std::exchange(server.link, make_link(index)));
  size_windows(index);
  open(server);
  search_addresses();
  schedule_timer();
  followers_.notify_all([](Follower& follower) { follower.on_new_address(); });
}

// The requests that were kept in the hope of a better address fail now.
void Cluster::on_search_settled() {
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (servers_[index].down && !may_be_replaced(index)) {
      fail_pending(index, false, servers_[index].down->text);
    }
  }
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    handlers_.on_change(index);
  }
}

// A server that the user has listed twice is a configuration error, which the assembly reports.
bool Cluster::is_reached_elsewhere(std::size_t index, const std::string& incarnation) const {
  for (std::size_t other = 0; other < servers_.size(); ++other) {
    const Server& server = servers_[other];
    if (other != index && !incarnation.empty() && (has_replaced_addresses_ || server.replacement) &&
        (server.member == incarnation ||
         (server.greeting && server.greeting->identity.incarnation == incarnation))) {
      return true;
    }
  }
  return false;
}

}  // namespace dexlock
