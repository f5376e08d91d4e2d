// The machine of a simulated lock server: its disk, its connections and its faults. The shipped
// code answers all requests. A native server runs JobGathering and StoreTurns, an SSH server runs
// one LineServer for each connection, and the clients of a local store run a LocalSession each.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/job_gathering.hpp"
#include "server/store_turns.hpp"
#include "sim/runtime/connection.hpp"
#include "sim/runtime/server_disk.hpp"
#include "sim/runtime/server_observer.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

class ServerPlants;

class Server {
 public:
  Server(Simulation& sim, std::size_t index, ServerType kind);
  ~Server();

  [[nodiscard]] std::size_t index() const { return index_; }
  [[nodiscard]] ServerType kind() const { return kind_; }
  [[nodiscard]] const std::string& name() const { return name_; }
  // Returns the first address, as lock_servers would list it.
  [[nodiscard]] const std::string& address() const { return address_; }
  // Makes the server reachable under another host name, and returns that address.
  std::string add_address(const std::string& host_name);
  [[nodiscard]] ServerDisk& disk() { return disk_; }
  [[nodiscard]] const ServerDisk& disk() const { return disk_; }
  // The incarnation is empty if there is no store yet.
  [[nodiscard]] const ServerIdentity& identity() const { return identity_; }
  [[nodiscard]] bool is_closed_to_new_names();

  // The server's process stops or is killed, but the machine keeps its volatile state.
  void stop();
  // The machine loses power, and with it heartbeats, tickets and unsynced promises.
  void crash();
  // The server's file system fails and is mounted again, which stops its processes.
  void remount();
  void write_back() { disk_.write_back(); }
  void start();
  // The server crashes and never starts again.
  void lose();
  // A server that was given up starts again after all.
  void come_back();
  // A hung server keeps its connections, and reads from them when it continues.
  void set_hung(bool is_hung);
  void set_full(bool is_full) { disk_.is_full = is_full; }
  // Without this, an SSH server sends the handshake of a store of plain files.
  void install_program() { has_program_ = true; }
  void reset_connections();
  // Replaces the disk with an empty one.
  void wipe();
  // Makes the record of one lock unreadable.
  void damage(const std::string& name);
  // Damages the volatile table, or a record that the group can do without.
  void damage_somewhere();

  // This requires a native server that is running.
  [[nodiscard]] const WaitQueues& queues() const { return native_->turns.queues(); }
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
  void serve(Connection& connection, NumberedRequest request);
  void forget(std::uint64_t connection);

  // Runs `work`, which uses the disk, and returns how long it took. The result is empty if the
  // process has not survived. `report` runs afterwards in either case.
  std::optional<Nanoseconds> run_turn(const Action& work, const Action& report);
  [[nodiscard]] ServerObserver& observer() { return observer_; }

 private:
  struct NativeProcess {
    explicit NativeProcess(Server& server);
    StoreTurns turns;
    JobGathering gathering;
  };
  struct SshProcess {
    explicit SshProcess(MemoryDisk& disk)
        : acceptor(disk.open(/*forms_batches=*/false), /*sole=*/false) {}
    EmbeddedAcceptor acceptor;
    LineServer lines{acceptor};
  };
  struct OutputLine;

  // These are in server_turns.cpp.
  void add_job(StoreJob job);
  void run_ready_tasks();
  void take_turn(std::vector<StoreJob> jobs);
  [[nodiscard]] Done answer_over_ssh(const StoreJob& job);
  [[nodiscard]] std::vector<OutputLine> split_output(const Done& done) const;
  void inspect(const StoreJob& job, std::vector<OutputLine>& output);
  void send(OutputLine& line, Nanoseconds took);
  void follow_up(ConnectionId id, Said& said);
  [[nodiscard]] std::string adapt_handshake(std::string_view line) const;
  [[nodiscard]] Connection* find_open(ConnectionId id) const;

  void end_processes();
  void read_identity();
  void tear(const std::string& name);

  Simulation& sim_;
  std::size_t index_;
  ServerType kind_;
  std::string name_;
  std::string address_;
  ServerDisk disk_;
  ServerObserver observer_;
  std::unique_ptr<ServerPlants> plants_;  // This is null unless the run has an injected bug.
  ServerIdentity identity_;
  std::uint64_t identity_version_ = 0;

  bool is_up_ = true;
  bool is_hung_ = false;
  bool is_lost_ = false;
  bool is_impaired_ = false;
  bool refuses_connections_ = true;
  bool has_program_ = false;
  std::map<ConnectionId, std::shared_ptr<Connection>> connections_;

  std::shared_ptr<NativeProcess> native_;
  std::map<ConnectionId, SshProcess> ssh_processes_;
  // These model the event loop, which waits for the disk after each turn.
  std::deque<Action> ready_;
  bool is_running_ = false;
  Nanoseconds busy_until_{};
  Wakeup resume_;
};

// Returns the first address of each server.
[[nodiscard]] std::vector<std::string> addresses_of(const std::vector<Server*>& servers);

}  // namespace dexlock::sim
