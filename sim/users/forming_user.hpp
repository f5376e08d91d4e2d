// A user whose servers may not have formed a group yet. Each of its processes acquires a lock of
// its own, which makes the shipped engine find or form the group.
//
// Threads: none.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sim/users/user.hpp"

namespace dexlock::sim {

class FormingUser final : public User {
 public:
  // `list` has the servers that the host is configured with.
  FormingUser(Host& host, std::vector<Server*> list);

  // Returns true if the user has got what the stores allow: the lock, or an explanation.
  bool is_satisfied() const override;

 private:
  enum class Due { served, refused, reported, open };

  std::optional<Nanoseconds> own_timer() const override { return next_; }
  void on_own_timer() override;
  void on_killed() override;
  void on_healed() override;
  std::string state_text() const override;

  void run_program(Process& process);
  void check_group(const Cluster& cluster);
  [[nodiscard]] bool has_problems() const;
  [[nodiscard]] Due due() const;

  std::vector<Server*> list_;
  Nanoseconds next_{};
  const Cluster* cluster_ = nullptr;  // This belongs to the running process.
  std::optional<std::string> remembered_;
  bool began_healed_ = false;
  bool served_ = false;
  bool refused_ = false;
};

}  // namespace dexlock::sim
