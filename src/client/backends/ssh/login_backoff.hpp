// Decides when this user may try to log in to one SSH server.
//
// OpenSSH 9.8 and later charges the client's address 5 s for each refused login and 1 s for each
// failed handshake, and bans the address once it owes more than 15 s (PerSourcePenalties). So a
// refusal is followed by a pause that is longer than its charge, and processes take turns until one
// login has succeeded. A caller that is about to give up pauses only for as long as the charge. A
// new key ends the pause unless one more refusal would cause a ban. The user's processes share this
// knowledge through two files:
//
//   KEY        a state file: "REFUSALS AT BEGAN PAID_AT" with times in ms since boot, a newline,
//              and ssh's last error output
//   KEY.late   the reports of background logins; its flock is the turn to try
//
// Invariants:  only delays logins; missing, damaged or unwritable files never prevent one.
// Threads:     one at a time.
// Never does:  wait for another process.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

class LoginBackoff {
 public:
  struct Decision {
    enum class Kind { proceed, wait_for_other_login, paused };
    Kind kind = Kind::proceed;
    std::chrono::seconds pause{};  // The whole length of the pause.
    std::string error_text{};      // What ssh printed when the login was refused.
  };

  // With an empty path, this object only remembers its own logins.
  explicit LoginBackoff(std::filesystem::path file, std::vector<std::filesystem::path> keys = {});
  LoginBackoff(const LoginBackoff&) = delete;
  LoginBackoff& operator=(const LoginBackoff&) = delete;
  ~LoginBackoff() { end_turn(); }

  // After `proceed`, other processes may be waiting for one of the calls below.
  [[nodiscard]] Decision decide(bool is_last_chance = false);
  void logged_in();
  // `error_text` is ssh's raw error output. Failures other than refusals cause no pause.
  void failed(std::string_view error_text);
  void end_turn();
  // Returns the file for the report of a background login. The turn goes with the descriptor.
  [[nodiscard]] UniqueFd hand_over();

  [[nodiscard]] bool has_turn() const { return turn_.get() >= 0; }

 private:
  struct History {
    std::uint64_t refusals = 0;  // In a row; 0 means that the last login succeeded.
    std::chrono::milliseconds at{};
    std::chrono::milliseconds began{};    // When the refused login started, or else `at`.
    std::chrono::milliseconds paid_at{};  // When sshd's charges for all refusals run out.
    std::string error_text{};
  };

  [[nodiscard]] bool is_accepted() const { return history_ && history_->refusals == 0; }
  [[nodiscard]] std::filesystem::path report_file() const { return file_.native() + ".late"; }
  [[nodiscard]] UniqueFd open_report() const;
  [[nodiscard]] std::optional<Decision> current_pause(bool is_last_chance) const;
  [[nodiscard]] bool may_try_new_key(const History& history) const;
  bool take_turn();
  void load();
  void read_report();
  void note_success();
  void note_refusal(std::string_view error_text, std::chrono::milliseconds at,
                    std::optional<std::chrono::milliseconds> began = {});
  void save(History history);

  std::filesystem::path file_;
  std::vector<std::filesystem::path> keys_;
  std::optional<History> history_;
  std::optional<std::chrono::milliseconds> began_;  // When the current login was allowed.
  bool was_refused_ = false;                        // A login of this very object was refused.
  UniqueFd turn_;
};

}  // namespace dexlock
