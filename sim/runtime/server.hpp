// A simulated lock server with its disk. It runs the shipped acceptor and answers every request of
// the native protocol. An SSH server differs only in what a client can see: it has no store until a
// client creates one, syncs every promise, and sends no notifications.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/watches.hpp"
#include "sim/runtime/connection.hpp"
#include "sim/runtime/simulation.hpp"
#include "sim/runtime/store.hpp"

namespace dexlock::sim {

class Server {
 public:
  Server(Simulation& sim, std::size_t index, ServerType kind);

  [[nodiscard]] std::size_t index() const { return index_; }
  [[nodiscard]] ServerType kind() const { return kind_; }
  [[nodiscard]] const std::string& name() const { return name_; }
  // Returns the first address, as lock_servers would list it.
  [[nodiscard]] const std::string& address() const { return address_; }
  // Makes the server reachable under another host name, and returns that address.
  std::string add_address(const std::string& host_name);
  [[nodiscard]] Store& store() { return store_; }
  [[nodiscard]] const Store& store() const { return store_; }

  // The server's process ends, but the machine keeps its volatile state.
  void stop();
  // The machine loses power, and with it heartbeats, tickets and unsynced promises.
  void crash();
  void start() { is_up_ = !is_lost_; }
  // The server crashes and never starts again.
  void lose();
  // A hung server keeps its connections, and reads from them when it continues.
  void set_hung(bool is_hung);
  void set_full(bool is_full) { is_full_ = is_full; }
  // From the next connection on, the server keeps all tickets in its store, as version 0.2.0 does.
  void act_as_released_version() { is_released_version_ = true; }
  void reset_connections();
  // Replaces the disk with an empty one.
  void wipe();
  // Makes the record of one lock unreadable.
  void damage(const std::string& name);

  [[nodiscard]] const WaitQueues& queues() const { return queues_; }
  [[nodiscard]] bool is_up() const { return is_up_; }
  [[nodiscard]] bool is_hung() const { return is_hung_; }
  [[nodiscard]] bool refuses_connections() const { return refuses_connections_; }
  // Returns true if the server has permanently lost its vote for at least one lock.
  [[nodiscard]] bool is_impaired() const { return is_impaired_; }
  // Returns true if each group that this server belongs to would keep a majority without it.
  [[nodiscard]] bool is_dispensable() const;

  void create_store();
  Result<Group> change_group(const GroupStep& step);

  // Connections call these.
  void accept(const std::shared_ptr<Connection>& connection, bool creates);
  void serve(Connection& connection, const NumberedRequest& request);
  void forget(std::uint64_t connection);

 private:
  // These are in server_requests.cpp. They return nothing if the server has already replied, or has
  // crashed.
  using Response = std::optional<ServerReply>;
  struct Call {
    Connection& connection;
    std::uint32_t id = 0;
    Nanoseconds took{};
  };
  Response on(Call& call, const KeyRequest& asked);
  Response on(Call& call, const Watch& asked);
  Response on(Call& call, const Unwatch& asked);
  Response on(Call& call, const ProposeGroup& asked);
  Response on(Call& call, const ActivateGroup& asked);
  Response on(Call& call, const EnterGroup& asked);
  Response on(Call& call, const BeginEpoch& asked);
  Response on(Call& call, const ReadSealed& asked);
  Response on(Call& call, const LoadRecords& asked);
  Response on(Call& call, const ListKeys& asked);
  Response on(Call& call, const CloseToNewNames& asked);
  Response on(Call& call, const ListHolds& asked);
  Response on(Call& call, const AskFacts& asked);
  Response on(Call& call, const AskQuiet& asked);
  Response on(Call& call, const BriefBeats& asked);
  Response on(Call& call, const PruneRequest& asked);
  static Response on(Call& call, const Ping& asked);
  Response on_group_step(Call& call, const GroupStep& step);
  // Runs `change` unless the disk fails. The server may crash before or after it.
  Response write(Call& call, const std::function<ServerReply()>& change);
  void push(const std::string& name, const State& state, Nanoseconds took);
  void push_queue_changes();

  // These are in server_votes.cpp.
  [[nodiscard]] std::optional<Reply> vote(const KeyRequest& asked);
  [[nodiscard]] StoredLock& lock_named(const std::string& name);
  Step apply_to(StoredLock& lock, const Request& request);
  Step apply_planted(StoredLock& lock, const Request& request);
  void commit(StoredLock& lock, const Request& request, const Step& step);
  void tear(const std::string& name);
  [[nodiscard]] Answer answer_for(const StoredLock& lock, Verdict verdict) const;
  void show_queue(const std::string& name, State& state, bool brief, const Request* request) const;
  void plant_tickets(const std::string& name, std::vector<Ticket>& shown) const;
  void lose_volatile_state();

  // These are in server_pruning.cpp.
  [[nodiscard]] Durable absent_here() const;
  void raise_floor(const TokenFloor& least);
  bool remove(const RemoveRecords::Lock& asked);

  // These are in server_epoch_plants.cpp.
  void plant_before_entering(const Group& next);
  void swap_with_unsealed();
  [[nodiscard]] const Store& first_sealed(Epoch epoch) const;
  [[nodiscard]] Result<void> load_planted(LoadRecords asked);
  [[nodiscard]] std::optional<Answer> answer_as_former_member(const KeyRequest& asked);

  void crash_while_writing();
  void draw_boot_id();
  [[nodiscard]] Nanoseconds sync_time();
  [[nodiscard]] std::chrono::milliseconds wall_time() const;

  Simulation& sim_;
  std::size_t index_;
  ServerType kind_;
  std::string name_;
  std::string address_;
  Store store_;
  BootId boot_;
  std::size_t member_ = 0;  // This is its position among the members of the current epoch.
  // Injected bugs keep the store as it was before it was sealed.
  std::optional<Store> unsealed_;
  std::size_t unsealed_member_ = 0;
  bool is_up_ = true;
  bool is_hung_ = false;
  bool is_full_ = false;
  bool is_lost_ = false;
  bool is_impaired_ = false;
  bool refuses_connections_ = true;
  std::map<std::uint64_t, std::shared_ptr<Connection>> connections_;
  Watches watches_{SIZE_MAX, SIZE_MAX};
  WaitQueues queues_{{SIZE_MAX, SIZE_MAX}};
  bool is_released_version_ = false;
};

// Returns the first address of each server.
[[nodiscard]] std::vector<std::string> addresses_of(const std::vector<Server*>& servers);

}  // namespace dexlock::sim
