// Finds a missing member of the group at another address. A member is recognized by the ID of its
// store. An address is only a way to reach it, and different hosts may need different addresses.
// The search only reports what it has found, and GroupDiscovery switches to the new address.
//
// Threads: the event loop's.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "client/engine/address_search.hpp"
#include "client/engine/change_completion.hpp"
#include "client/engine/server_list.hpp"

namespace dexlock {

class MemberSearch {
 public:
  struct Found {
    std::size_t index;  // The server with this index in the list should use the address.
    ServerEntry entry;
    std::string incarnation;
    SteadyTime::duration took;  // The handshake took this long.
  };

  // This receives every store that answers, whether or not it is a member.
  using OnAnswer = std::function<void(const ServerEntry&, const ServerIdentity&)>;

  // `listed` is the configured list, and `known_epoch` is the epoch in which this host replaced it.
  MemberSearch(const ServerList& servers, const ChangeCompletion& completion,
               std::vector<ServerEntry> listed, std::optional<Epoch> known_epoch,
               OnAnswer on_answer, std::function<void(const Found&)> on_found,
               std::function<void()> on_settled);

  void add_known_addresses(const std::vector<ServerEntry>& entries);
  void add_members_of_later_change(const ServerIdentity& found);
  // Probes the unused addresses while a member is missing, and stops probing otherwise.
  void update();
  void stop() { probes_.probe({}); }
  void note_replacement() { has_replaced_addresses_ = true; }

  [[nodiscard]] bool is_under_way() const { return probes_.is_under_way(); }
  [[nodiscard]] const std::vector<ServerEntry>& listed() const { return listed_; }
  // Returns true if a replaced address has led to a store that the list already contains.
  [[nodiscard]] bool is_reached_elsewhere(std::size_t index, const std::string& incarnation) const;
  // Returns true if any address was replaced, and a server has neither answered nor failed yet.
  [[nodiscard]] bool awaits_new_address() const;

 private:
  [[nodiscard]] std::optional<Group> possibly_abandoned() const;
  [[nodiscard]] std::optional<std::size_t> place_for(const ServerIdentity& found) const;

  const ServerList& servers_;
  const ChangeCompletion& completion_;
  std::vector<ServerEntry> listed_;
  std::optional<Epoch> known_epoch_;
  std::optional<Epoch> begun_epoch_;  // The search has reported a server that votes in this epoch.
  bool has_replaced_addresses_;
  std::vector<ServerEntry> known_addresses_;
  AddressSearch probes_;
};

[[nodiscard]] bool has_address(const std::vector<ServerEntry>& entries, const std::string& address);

}  // namespace dexlock
