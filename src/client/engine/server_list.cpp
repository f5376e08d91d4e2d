#include "client/engine/server_list.hpp"

#include <utility>

#include "base/digest.hpp"
#include "client/config/data_loss_advice.hpp"
#include "client/config/personal_address.hpp"

namespace dexlock {

std::string group_digest(std::string_view text) { return sha256_hex(text).substr(0, 24); }

Assembly new_assembly(const Config& config, const std::optional<std::string>& remembered_group) {
  Assembly assembly(shown_names(config), remembered_group, group_digest);
  assembly.set_loss_advice(data_loss_advice(config), new_group_command(config));
  assembly.forbid_forming(
      personal_address_refusal("cannot form a new group", config, config.servers));
  if (config.names_group(remembered_group)) {
    assembly.set_origin(config.group->origin);
  }
  if (config.servers.front().capabilities.hides_group) {
    assembly.hide_group();
  }
  return assembly;
}

ServerList::ServerList(ConnectionSettings settings, std::optional<std::string> remembered_group)
    : settings_(std::move(settings)),
      remembered_(std::move(remembered_group)),
      assembly_(new_assembly(settings_.config, remembered_)) {}

std::size_t ServerList::voters() const {
  std::size_t votes = 0;
  for (std::size_t index = 0; index < size(); ++index) {
    votes += assembly_.votes(index) ? 1U : 0U;
  }
  return votes;
}

bool ServerList::has_majority() const {
  std::size_t votes = 0;
  for (std::size_t index = 0; index < size(); ++index) {
    votes += assembly_.votes(index) && !servers_[index].state.down ? 1U : 0U;
  }
  return votes >= majority(size());
}

bool ServerList::awaits_first_handshakes() const {
  const auto is_new = [](const GroupServer& server) { return !server.state.greeting; };
  return !group() || (voters() < majority(size()) && std::ranges::any_of(servers_, is_new));
}

bool ServerList::has_reconnected_since(SteadyTime time) const {
  return std::ranges::any_of(servers_, [time](const GroupServer& server) {
    return server.state.connected && server.state.failed_at >= time;
  });
}

bool ServerList::all_up() const {
  return std::ranges::all_of(servers_, [](const GroupServer& server) {
    return (server.state.connected || (!server.state.down && !server.state.retry_cause)) &&
           !server.requests.is_silent();
  });
}

Where ServerList::place(std::size_t index) const {
  return {group()->id, servers_[index].state.greeting->identity.incarnation, group()->epoch};
}

bool ServerList::is_missing(std::size_t index) const {
  const ConnectionState& server = servers_[index].state;
  if (server.connected) {
    return !assembly_.votes(index);
  }
  return server.down ||
         (server.opening && runtime().steady_now() - server.opened >= kSlowConnection);
}

bool ServerList::is_left_behind(std::size_t index) const {
  return servers_[index].state.connected && group() && group()->epoch.value > 1 &&
         !assembly_.votes(index);
}

bool ServerList::lacks_queue() const {
  return std::ranges::any_of(servers_, [](const GroupServer& server) {
    return server.state.greeting && !server.state.greeting->store.has_queue;
  });
}

bool ServerList::lets_waiters_sleep() const {
  return all_servers(config(), &Capabilities::keeps_waiters);
}

bool ServerList::takes_many_beats() const {
  return all_servers(config(), &Capabilities::batches_renewals);
}

void ServerList::expect_lease(const std::string& name, std::chrono::nanoseconds lease) {
  if (lease > settings_.longest_lease &&
      std::exchange(settings_.longest_lease, lease).count() == 0) {
    settings_.first_lock = name;
    for (GroupServer& server : servers_) {
      server.state.link->prepare_for_lease(name);
    }
  }
}

void ServerList::assume_delay(std::chrono::milliseconds delay) {
  settings_.assumed_delay = delay;
  for (GroupServer& server : servers_) {
    server.connection.call_delay() = ReplyDelay(delay);
  }
}

}  // namespace dexlock
