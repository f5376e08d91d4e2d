// The bugs that can be injected into a simulated server. The shipped code has no switch for them,
// so they change its requests, its disk and its replies.
//
// Threads: none.
#pragma once

#include <map>
#include <set>

#include "sim/runtime/server.hpp"

namespace dexlock::sim {

class ServerPlants {
 public:
  ServerPlants(Simulation& sim, Server& server)
      : sim_(sim), server_(server), disk_(server.disk()), unsealed_(sim) {}

  // These two surround each request.
  void before(ConnectionId connection, NumberedRequest& request);
  void after(const ClientLine& request);
  // The checkers see this change as the server's vote.
  void change_vote(const KeyRequest& asked, ServerReply& reply);
  // Only the client sees this change.
  void change_answer(ConnectionId connection, std::uint32_t id, Answer& answer);
  void after_crash(const std::string& former_boot);

 private:
  void change_request(Request& request) const;
  void hide_state(const KeyRequest& asked);
  void restore_state(const KeyRequest& asked);
  void hide_floor(const KeyRequest& asked);
  void skip_sync(const std::string& name);
  void change_tickets(const std::string& name, std::vector<Ticket>& shown) const;

  // These are in server_epoch_plants.cpp.
  void before_group_request(ClientLine& request);
  void after_group_request(const ClientLine& request);
  void change_load(LoadRecords& load);
  [[nodiscard]] std::shared_ptr<SealedTables> first_sealed(Epoch epoch) const;
  [[nodiscard]] std::optional<Answer> answer_as_former_member(const KeyRequest& asked);

  Simulation& sim_;
  Server& server_;
  ServerDisk& disk_;
  DiskContents before_;  // This is the disk before the present request.
  std::optional<Durable> record_before_;
  std::optional<Durable> record_shown_;  // The server has seen this record instead.
  std::optional<Answer> false_answer_;
  std::map<std::pair<ConnectionId, std::uint32_t>, std::string> names_of_requests_;
  std::map<std::string, Durable> after_crash_;
  ServerDisk unsealed_;  // This is the disk before it was last sealed.
};

}  // namespace dexlock::sim
