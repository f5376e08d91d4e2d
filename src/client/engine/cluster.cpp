#include "client/engine/cluster.hpp"

#include <algorithm>

#include "client/config/personal_address.hpp"

namespace dexlock {
namespace {

// A login would otherwise leave an empty store on servers that are then refused.
bool needs_existing_stores(const ClusterOptions& options) {
  const Config& config = options.config;
  return config.names_group(options.remembered_group) || !options.forming_refusal.empty() ||
         (!options.remembered_group &&
          !personal_address_refusal({}, config, config.servers).empty());
}

}  // namespace

ClusterOptions cluster_options(const ClientContext& context) {
  if (context.begins_anew) {
    return {.config = context.config, .remembered_group = {}};
  }
  ClusterOptions options{.config = context.present_config(),
                         .remembered_group = context.config.expected_group(context.memory.group()),
                         .link_state = context.memory.link_state(),
                         .listed = context.config.servers};
  if (options.config.servers != context.config.servers) {
    options.known_epoch = context.memory.members().epoch_of_instead();
  }
  return options;
}

Cluster::Cluster(Runtime& runtime, const ClusterOptions& options, Handlers handlers)
    : requests_{runtime, options.request_limit, options.pending_max},
      servers_({.runtime = runtime,
                .config = options.config,
                .link_state = options.link_state,
                .keeper = options.keeper,
                .creates_stores = options.forms_group,
                .must_exist = needs_existing_stores(options)},
               options.remembered_group),
      discovery_(servers_, requests_, options, std::move(handlers)) {
  servers_.forbid_forming(options.forming_refusal);
}

void Cluster::hand_back_connections() {
  for (const GroupServer& server : servers_) {
    if ((server.state.connected || server.state.opening) && !server.requests.is_silent() &&
        !servers_.is_unusable()) {
      server.state.link->keep();
    }
  }
}

void Cluster::ask(std::size_t index, const Question& question, Link::ToldHandler handler) {
  if (servers_.takes_requests(index)) {
    servers_[index].state.link->ask(question, std::move(handler));
  }
}

void Cluster::ask_quiet(std::size_t index, const std::string& name, Link::ToldHandler handler) {
  if (servers_.takes_requests(index)) {
    servers_[index].state.link->ask(AskQuiet{servers_.place(index), name}, std::move(handler));
  }
}

void Cluster::watch(const std::string& name, const ClientId& client, WatchHandler handler) {
  unwatch(name, client);
  const LockAndClient key(name, client);
  requests_.watches[key].handler = std::make_shared<const WatchHandler>(std::move(handler));
  for (std::size_t index = 0; index < size(); ++index) {
    if (servers_.takes_requests(index)) {
      servers_[index].requests.change_watch(key, true);
    }
  }
}

void Cluster::unwatch(const std::string& name, const ClientId& client) {
  auto& watches = requests_.watches;
  const auto watch = watches.empty() ? watches.end() : watches.find({name, client});
  if (watch == watches.end()) {
    return;
  }
  for (std::size_t index = 0; index < size(); ++index) {
    if (watch->second.is_started[index]) {
      servers_[index].requests.change_watch(watch->first, false);
    }
  }
  watches.erase(watch);
}

ServerView Cluster::view(std::size_t index, const std::string& name) const {
  const ConnectionState& state = servers_[index].state;
  const RequestQueue& queue = servers_[index].requests;
  // A member that is down may answer at another address in a moment.
  ServerView view{.shown = state.shown,
                  .greeting = state.greeting,
                  .down = discovery_.may_get_new_address(index) ? std::nullopt : state.down,
                  .failed_at = std::max(state.failed_at, queue.denied_at())};
  if (const Fault* fault = queue.fault_of(name); state.connected && fault != nullptr) {
    view.fault = fault->text;
    if (fault->kind == FaultKind::denied) {
      view.down = Error{Errc::not_permitted, view.fault};
    }
  }
  return view;
}

}  // namespace dexlock
