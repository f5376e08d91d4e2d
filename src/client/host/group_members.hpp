// Which lock servers a group has, as far as this host has heard. The list that is configured here
// may be older: the group was given other members since, and a client goes on with those.
//
// Small files beside the one that says which group a list led to.
//
// Threads: any; the last writer wins, whole.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/host/host_state.hpp"
#include "protocol/paxos/group.hpp"

namespace dexlock {

class GroupMembers {
 public:
  // `list_file`: of the configured list; `source`: the file or variable that lists them.
  GroupMembers(StatePath list_file, std::vector<std::string> listed, std::string source);
  GroupMembers() = default;

  // By which list this host knows the group.
  [[nodiscard]] std::optional<std::vector<std::string>> of(const std::string& group) const;
  // What the configured list led to, if that has lost or gained members.
  [[nodiscard]] std::optional<std::vector<std::string>> instead_of_listed() const;
  // Returns the epoch in which that list was saved. Version 0.2.0 did not save it.
  [[nodiscard]] std::optional<Epoch> epoch_of_instead() const;
  // Not being able to is no harm: the servers tell it again. `moved`: the list is outdated.
  void note(const Group& group, bool moved) const;
  // The configured list is right again: a new group is made of it.
  void forget() const;
  // That the list is outdated, and what to write instead; one line.
  [[nodiscard]] std::optional<std::string> advice() const;
  // The same, once.
  [[nodiscard]] std::optional<std::string> news() const;

  [[nodiscard]] const std::vector<std::string>& listed() const { return listed_; }
  // These keep the addresses that a recovery gives up, until the group has stored them.
  [[nodiscard]] std::vector<std::string> lost(const std::string& group) const;
  void note_lost(const std::string& group, const std::vector<std::string>& addresses) const;

 private:
  [[nodiscard]] StatePath beside(std::string_view ending) const;

  StatePath list_file_;
  std::vector<std::string> listed_;
  std::string source_;
};

}  // namespace dexlock
