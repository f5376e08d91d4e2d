// Decides when a user may start a login to one SSH server.
//
// OpenSSH 9.8 and later charges the client's address for each failed login, and bans it if the debt
// exceeds 15 s. Avoiding a ban matters less than keeping a lock or starting a job. The rules are:
//
// 1. Credentials that were refused pause.
// 2. Callers take turns until a login with their credentials has succeeded while they waited.
// 3. While a server hangs, one login stays open. A caller without a majority may add another.
//
// Threads: a plain value. All times are on the clock that counts from the boot.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace dexlock {

using LoginTime = std::chrono::milliseconds;

enum class LoginOutcome {
  accepted,
  not_started,  // The login turned out to be unnecessary.
  unreachable,  // The attempt never reached an sshd that would charge for it.
  unanswered,   // The connection was accepted, but sshd sent nothing.
  interrupted,  // The login timed out or was killed at an unknown stage.
  failed,       // ssh has exited without saying why.
  handshake_refused,
  credentials_refused,
};

struct PendingLogin {
  std::string credentials{};  // This identifies the user, options and agent.
  LoginTime began{};
  LoginTime limit{};              // ssh waits this long for the server.
  bool is_other_address = false;  // The caller's first login is still pending.
};

struct LoginCaller {
  enum class Need {
    optional,  // The caller has a majority without this server.
    wanted,    // The caller reports on every server.
    needed,
  };
  Need need = Need::wanted;
  LoginTime waited{};
  LoginTime time_left = LoginTime::max();
  bool is_holder = false;
  bool has_open_login = false;
  bool was_refused = false;  // This very caller has been refused.
  bool has_new_key = false;  // A key file has changed since the last refused login began.
};

struct LoginDecision {
  enum class Kind { proceed, wait, paused };
  Kind kind = Kind::wait;
  LoginTime limit{};         // With `proceed`, the login should stay open for this long.
  LoginTime pause{};         // With `paused`, this is the whole length of the pause.
  std::string error_text{};  // With `paused`, this is what ssh printed about the refusal.
};

struct LoginBudget {
  struct Refusal {
    std::int64_t count = 0;
    LoginTime charge{};
    LoginTime began{};  // The latest refused login read its key then.
    LoginTime at{};
    std::string error_text{};
  };

  // After `proceed`, the login is pending under `id`. After `wait`, ask again soon.
  [[nodiscard]] LoginDecision request(const std::string& id, PendingLogin login,
                                      const LoginCaller& caller);
  // Does nothing unless the login is pending.
  void finish(const std::string& id, LoginOutcome outcome, LoginTime at,
              std::string_view error_text = {});

  bool is_working = false;     // The latest login has succeeded.
  bool is_hanging = false;     // The latest login has had no answer.
  std::int64_t abandoned = 0;  // A paused server charges for this many logins when it resumes.
  LoginTime paid_at{};         // The known debt runs out at this time.
  LoginTime limit{};           // The server may need this long for a login.
  LoginTime last_end{};        // The latest login ended then, or began if it had no answer.
  LoginTime usual{};           // A successful login takes this long.
  std::map<std::string, PendingLogin> pending{};
  std::map<std::string, Refusal> refused{};        // The keys are credentials.
  std::map<std::string, LoginTime> accepted_at{};  // These credentials last succeeded then.
};

}  // namespace dexlock
