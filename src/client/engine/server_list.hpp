// The servers that a client currently uses, and what their handshakes say about their group. Only
// GroupDiscovery changes the list. Sessions count votes by a server's index in it.
//
// Threads: the event loop's.
#pragma once

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "client/engine/request_queue.hpp"
#include "client/engine/server_connection.hpp"
#include "protocol/paxos/assembly.hpp"

namespace dexlock {

// Returns the ID of a group, which is a hash of the text that lists its members.
[[nodiscard]] std::string group_digest(std::string_view text);
// Returns the rules that find the group of these servers, before any of them has answered.
[[nodiscard]] Assembly new_assembly(const Config& config,
                                    const std::optional<std::string>& remembered_group);

// After this long without a handshake, the other known addresses of a member are tried as well.
inline constexpr std::chrono::seconds kSlowConnection{1};

struct GroupServer {
  GroupServer(ConnectionSettings& settings, RequestContext& context, QueueOwner& owner,
              std::size_t index, ServerConnection::Handlers handlers)
      : connection(settings, index, std::move(handlers)),
        requests(context, owner, connection, index) {}

  [[nodiscard]] bool is_unheard() const { return !state.greeting && !state.down; }

  ServerConnection connection;
  const ConnectionState& state = connection.state();
  RequestQueue requests;
  std::string member;  // This is the store that has this index in the current epoch, if known.
  std::optional<ServerEntry> replacement;  // It is used if the current attempt to connect fails.
  std::size_t group_steps = 0;             // This many steps to form the group are in progress.
  bool is_announced = false;               // The followers know of this connection.
  bool was_reconnected = false;            // It was reconnected because it refused the epoch.
};

class ServerList {
 public:
  ServerList(ConnectionSettings settings, std::optional<std::string> remembered_group);

  [[nodiscard]] std::size_t size() const { return servers_.size(); }
  [[nodiscard]] auto begin() const { return servers_.begin(); }
  [[nodiscard]] auto end() const { return servers_.end(); }
  [[nodiscard]] const GroupServer& operator[](std::size_t index) const {
    return servers_.at(index);
  }
  [[nodiscard]] GroupServer& operator[](std::size_t index) { return servers_.at(index); }
  [[nodiscard]] Runtime& runtime() const { return settings_.runtime; }
  [[nodiscard]] const Config& config() const { return settings_.config; }
  [[nodiscard]] const Capabilities& capabilities(std::size_t index) const {
    return config().servers[index].capabilities;
  }
  [[nodiscard]] const Assembly& assembly() const { return assembly_; }
  [[nodiscard]] const std::optional<Group>& group() const { return assembly_.group(); }
  // Returns the ID of the group, if this host has used it before.
  [[nodiscard]] const std::optional<std::string>& remembered_group() const { return remembered_; }

  [[nodiscard]] std::size_t voters() const;
  [[nodiscard]] bool has_majority() const;  // A voter that is down does not count.
  [[nodiscard]] bool all_up() const;        // No server is known to be down or silent.
  // Returns true if the group is unknown, or a majority needs a server that has never answered.
  [[nodiscard]] bool awaits_first_handshakes() const;
  // Returns true if a connection has failed since `time`, and the server is connected again.
  [[nodiscard]] bool has_reconnected_since(SteadyTime time) const;
  // Until a move has happened, the requests are still those of the earlier epoch, so none is sent.
  [[nodiscard]] bool takes_requests(std::size_t index) const {
    return servers_[index].state.connected && assembly_.votes(index) && !is_unusable_ &&
           !is_moving_ && !awaits_retirement_;
  }
  [[nodiscard]] Where place(std::size_t index) const;  // This requires takes_requests().
  [[nodiscard]] bool is_moving() const { return is_moving_; }
  [[nodiscard]] bool is_unusable() const { return is_unusable_; }
  // Returns true if the server is down, slow to connect, or has no vote.
  [[nodiscard]] bool is_missing(std::size_t index) const;
  // Returns true if its handshake is from an earlier epoch, or it is not a member of this one.
  [[nodiscard]] bool is_left_behind(std::size_t index) const;

  // Returns true if a server is known to have no queue. The group then has none either.
  [[nodiscard]] bool lacks_queue() const;
  // Returns true if the servers keep queues of any length, in which a waiter causes no traffic.
  [[nodiscard]] bool lets_waiters_sleep() const;
  [[nodiscard]] bool takes_many_beats() const;
  [[nodiscard]] bool is_local() const { return all_servers(config(), &Capabilities::is_local); }
  [[nodiscard]] bool pushes() const { return all_servers(config(), &Capabilities::notifies); }

  // These two extend the time limits, for a long lease and for servers that are known to be slow.
  void expect_lease(const std::string& name, std::chrono::nanoseconds lease);
  void assume_delay(std::chrono::milliseconds delay);
  [[nodiscard]] std::chrono::nanoseconds longest_lease() const { return settings_.longest_lease; }
  // Call this before the connections are opened. Only the first call counts. A group that this host
  // has left gives no right to old connections.
  void set_purpose(const ConnectionPurpose& purpose) {
    if (!settings_.purpose) {
      settings_.purpose = purpose.group == remembered_ ? purpose : ConnectionPurpose();
    }
  }
  // See Assembly::forbid_forming(). Call this before the connections are opened.
  void forbid_forming(const std::string& why) { assembly_.forbid_forming(why); }

 private:
  friend class GroupDiscovery;

  ConnectionSettings settings_;
  std::optional<std::string> remembered_;
  Assembly assembly_;
  std::deque<GroupServer> servers_;
  bool is_moving_ = false;          // The group has other members, and a task will switch to them.
  bool is_unusable_ = false;        // The list has an error that the user must correct.
  bool awaits_retirement_ = false;  // See GroupDiscovery::hold_back_requests().
};

}  // namespace dexlock
