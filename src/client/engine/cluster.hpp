// The lock servers as an engine uses them. It owns the parts, and passes each request to the queue
// of its server. servers() says what is known of each server, load() how slow and busy they are,
// and discovery() how far the search for their group has come.
//
// Threads: the event loop's.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/engine/group_discovery.hpp"
#include "client/engine/group_load.hpp"

namespace dexlock {

// This describes one server for messages about one lock. A denied request counts as `down`.
struct ServerView {
  std::string shown;
  std::optional<LinkGreeting> greeting;
  std::optional<Error> down;
  std::string fault;       // The server answers, but could not do the latest change.
  SteadyTime failed_at{};  // This is when `down` was last confirmed.
};

class Cluster {
 public:
  using Handlers = GroupDiscovery::Handlers;

  Cluster(Runtime& runtime, const ClusterOptions& options, Handlers handlers);

  void open() { discovery_.open(); }
  void enter(GroupFollower& follower) { discovery_.followers().add(follower); }
  void leave(GroupFollower& follower) { discovery_.followers().remove(follower); }
  // Calls Link::keep() on the working connections. No request may follow.
  void hand_back_connections();

  // A request waits until its server may vote. See RequestQueue for the replies.
  void request(std::shared_ptr<const Requester> requester, const Send& send) {
    servers_.expect_lease(requester->name, requester->lease);
    servers_[send.server].requests.request(std::move(requester), send);
  }
  void request(std::shared_ptr<const Requester> requester, std::size_t index,
               std::shared_ptr<const ManyBeats> beats) {
    servers_[index].requests.request(std::move(requester), std::move(beats));
  }
  // The handler is never called unless the server takes requests, and stays connected.
  void ask(std::size_t index, const Question& question, Link::ToldHandler handler);
  // Asks one server for how long it has received no heartbeat. It may never answer.
  void ask_quiet(std::size_t index, const std::string& name, Link::ToldHandler handler);
  // Reports the changes of a lock that may concern `client`, if the servers send notifications. The
  // watch survives reconnections.
  void watch(const std::string& name, const ClientId& client, WatchHandler handler);
  void unwatch(const std::string& name, const ClientId& client);

  // `handler` is called when requests have left a window. It must not change the cluster.
  void on_progress(std::function<void()> handler) { requests_.on_progress = std::move(handler); }
  // Returns the number of replies so far, except those to renewals.
  [[nodiscard]] std::uint64_t replies() const { return requests_.replies; }
  [[nodiscard]] std::uint64_t next_request_id() const { return requests_.next_id; }
  [[nodiscard]] std::size_t pending_max() const { return requests_.pending_max; }

  [[nodiscard]] ServerList& servers() { return servers_; }
  [[nodiscard]] const ServerList& servers() const { return servers_; }
  [[nodiscard]] GroupDiscovery& discovery() { return discovery_; }
  [[nodiscard]] const GroupDiscovery& discovery() const { return discovery_; }
  [[nodiscard]] GroupLoad load() const { return GroupLoad(servers_); }
  [[nodiscard]] ServerView view(std::size_t index, const std::string& name) const;
  [[nodiscard]] Runtime& runtime() const { return servers_.runtime(); }
  [[nodiscard]] const Config& config() const { return servers_.config(); }
  [[nodiscard]] std::size_t size() const { return servers_.size(); }
  [[nodiscard]] const std::optional<Group>& group() const { return servers_.group(); }

 private:
  RequestContext requests_;
  ServerList servers_;
  GroupDiscovery discovery_;
};

}  // namespace dexlock
