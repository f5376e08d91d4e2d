// Offers random servers to FormerMembers, with random and often outdated witnesses. It checks each
// step against the true state of the stores. An empty store and another group's store are among
// the servers.
//
// Threads: none.
#pragma once

#include <optional>
#include <string>

#include "sim/users/user.hpp"

namespace dexlock::sim {

class Retirer final : public User {
 public:
  explicit Retirer(Host& host);

  bool is_satisfied() const override { return true; }

 private:
  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override {}
  std::string state_text() const override { return "retiring former members"; }

  void visit_all(Process& process);
  void visit(Process& process, const Server& target, const ServerIdentity& witness);
  [[nodiscard]] std::string objection(const ServerIdentity& store, const Group& later) const;

  Nanoseconds next_round_{};
  int rounds_left_ = 12;
};

}  // namespace dexlock::sim
