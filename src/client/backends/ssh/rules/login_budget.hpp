// Decides when a user may start a login to one SSH server.
//
// OpenSSH 9.8 and later charges the client's address for every login that does not succeed: 5 s if
// a key was tried, and 1 s otherwise. The debt runs down in real time, and the address is banned
// once it exceeds 15 s (PerSourcePenalties). A paused server charges for all the logins that were
// given up when it resumes. A login may therefore start only if the debt would stay within the
// limit even if all pending logins were refused.
//
// There is one exception. A login to a paused server stays open instead of being repeated, so it
// cannot notice that the machine was switched off. A caller that depends on the server may
// therefore try again after a while, whatever the debt.
//
// Threads: a plain value. All times are on the clock that counts from the boot.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace dexlock {

using LoginTime = std::chrono::milliseconds;

enum class LoginOutcome {
  accepted,
  not_started,    // The login turned out to be unnecessary.
  not_listening,  // No sshd is running, so it has no charges saved up.
  unreachable,    // The attempt never reached an sshd that would charge for it.
  dropped,        // Another address of the server was quicker.
  unanswered,     // The connection was accepted, but sshd sent nothing.
  interrupted,    // The login timed out or was killed at an unknown stage.
  failed,         // ssh has exited without saying why.
  handshake_refused,
  credentials_refused,
};

enum class LoginUrgency {
  optional,     // The caller has a majority without this server.
  wanted,       // The caller reports on every server.
  needed,       // The caller has no majority without this server.
  last_chance,  // The caller is about to lose its lease or give up.
};

struct LoginRequest {
  std::string credentials{};  // This identifies the user, options and agent.
  std::string shared_name{};  // One login serves all callers with this name, unless it is empty.
  LoginUrgency urgency = LoginUrgency::wanted;
  LoginTime limit{};              // The caller would wait this long for a usual server.
  bool is_other_address = false;  // The caller's first login is still pending.
  std::string race{};             // A caller's logins to several addresses share this ID.
  bool has_started = false;       // The login is only being recorded, so it always proceeds.
  bool was_refused = false;       // This very caller has been refused.
  std::optional<LoginTime> key_written{};  // A key file was last changed at this time.
};

struct LoginDecision {
  enum class Kind { proceed, wait, paused };
  Kind kind = Kind::wait;
  LoginTime limit{};         // With `proceed`, the login should stay open for this long.
  bool is_in_doubt = false;  // With `proceed`, the latest login has not succeeded.
  LoginTime pause{};         // With `paused`, this is the whole length of the pause.
  std::string error_text{};  // With `paused`, this is what ssh printed about the refusal.
};

struct PendingLogin {
  std::string id;
  std::string credentials;
  std::string shared_name;
  LoginTime began{};
  LoginTime limit{};
  bool is_other_address = false;
  std::string race;
  friend bool operator==(const PendingLogin&, const PendingLogin&) = default;
};

struct RefusedCredentials {
  std::string credentials;
  std::int64_t count = 0;  // This many logins were refused in a row.
  LoginTime charge{};      // This and the other fields describe the latest one.
  LoginTime began{};
  LoginTime ended{};
  std::string error_text{};
  friend bool operator==(const RefusedCredentials&, const RefusedCredentials&) = default;
};

struct LoginHistory {
  bool is_trusted = false;      // The latest login has succeeded.
  bool is_stalled = false;      // The latest login has had no answer.
  std::int64_t unanswered = 0;  // The server may still charge for this many logins.
  LoginTime paid_at{};          // The known debt runs out at this time.
  LoginTime limit{};            // The server may need this long for a login.
  LoginTime next_optional{};    // A caller that can do without the server waits until this time.
  LoginTime reserved_until{};   // A caller at its last chance is waiting until this time.
  std::vector<PendingLogin> pending{};
  std::vector<RefusedCredentials> refused{};
  friend bool operator==(const LoginHistory&, const LoginHistory&) = default;
};

class LoginBudget {
 public:
  explicit LoginBudget(LoginHistory history = {}) : history_(std::move(history)) {}

  // After `proceed`, the login is pending under `id`. After `wait`, ask again soon.
  [[nodiscard]] LoginDecision request(const LoginRequest& request, std::string id, LoginTime now);
  // Does nothing unless the login is pending.
  void finish(std::string_view id, LoginOutcome outcome, LoginTime at,
              std::string_view error_text = {});

  [[nodiscard]] const LoginHistory& history() const { return history_; }

 private:
  void expire(LoginTime now);
  [[nodiscard]] std::optional<LoginDecision> delay_for(const LoginRequest& request, LoginTime now);
  [[nodiscard]] std::optional<LoginDecision> pause_for(const LoginRequest& request,
                                                       LoginTime now) const;
  [[nodiscard]] bool has_turn(const LoginRequest& request, LoginTime now) const;
  [[nodiscard]] bool can_afford(const LoginRequest& request, LoginTime now) const;
  void drop_other_addresses(const PendingLogin& winner, LoginTime at);
  void charge(LoginTime amount, LoginTime at);
  void note_answer(LoginTime at);
  void note_stall(const PendingLogin& login);
  void note_refusal(const PendingLogin& login, LoginTime amount, LoginTime at,
                    std::string_view error_text);

  LoginHistory history_;
};

}  // namespace dexlock
