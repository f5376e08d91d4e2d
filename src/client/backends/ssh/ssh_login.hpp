// One attempt to start the remote command on an SSH server. It opens a session on the shared login
// if there is one. Otherwise it waits until the budget allows a login, and reports the outcome.
//
// Invariants:  a login that is still under way when this object is destroyed continues in the
//              background, because sshd would charge for it.
// Threads:     the event loop's. A handler may destroy the object.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/connection_pool.hpp"
#include "client/backends/ssh/login_ledger.hpp"
#include "client/backends/ssh/shared_login.hpp"
#include "client/backends/ssh/ssh_destination.hpp"
#include "net/line_process.hpp"
#include "os/alive.hpp"

namespace dexlock {

// Returns how long a caller waits for a silent or full shared login before it makes its own.
[[nodiscard]] LoginTime longest_sharing_delay(const LoginCaller& caller);

// All attempts of one link use this, so it must outlive them.
struct LoginContext {
  boost::asio::io_context& loop;
  LoginLedger ledger;
  std::string credentials;
  std::optional<SharedLogin> shared{};
  SshDestination destination{};  // This is empty unless a connection may be reused.
  // Returns ssh's arguments for a login that waits this long for the server.
  std::function<std::vector<std::string>(std::chrono::seconds)> command;
  std::function<std::string()> payload;  // Returns the first input of the remote command.
  std::function<LoginCaller()> caller;
  std::chrono::seconds usual_limit{};
  bool was_refused = false;
  bool has_connected = false;  // Any further login replaces a connection that has worked.
};

class SshLogin {
 public:
  enum class Route {
    usual,
    around_master,  // A session on a master connection has stayed silent.
    other_address,
  };

  struct Handlers {
    std::function<void(std::string_view line)> on_line;
    std::function<void(const ProcessEnd&)> on_end;
    // The error is set if ssh could not be started. Otherwise the budget has paused logins.
    std::function<void(const Result<LoginDecision>&)> on_not_started;
    std::function<void()> on_started = [] {};
  };

  SshLogin(LoginContext& context, Handlers handlers);
  SshLogin(const SshLogin&) = delete;
  SshLogin& operator=(const SshLogin&) = delete;
  ~SshLogin();

  // `options` are added to ssh's arguments. Only on_started can be called before this returns.
  void start(Route route, std::vector<std::string> options = {});
  // These two take a connection from the keeper, and leave it there.
  [[nodiscard]] bool adopt(KeptConnection& kept);
  [[nodiscard]] std::optional<KeptConnection> detach();

  // Ends the login's claim on the budget with one of the texts in login_report.hpp.
  void report(std::string_view text);
  // Keeps new sessions away from the shared login, if this attempt uses it.
  void retire_master();
  // These two record whether the store is usable through this login.
  void note_greeting();
  void note_failure();
  // Logs in separately if only the check for starting a master is still under way.
  void skip_master_check();

  // Returns null while the attempt waits for its turn.
  [[nodiscard]] LineProcess* process() const { return process_.get(); }
  [[nodiscard]] bool has_output() const { return has_output_; }
  [[nodiscard]] bool is_session() const { return role_ == Role::session; }
  // Returns the socket of the shared login that this attempt uses, or an empty string.
  [[nodiscard]] const std::string& socket() const { return socket_; }
  // Returns the age of the login, which is older than this attempt if it is shared.
  [[nodiscard]] std::chrono::seconds age() const;
  // Returns how long the attempt waited for its turn before its current process started.
  [[nodiscard]] std::chrono::seconds delay() const { return delay_; }
  // Returns true if ssh would wait for minutes before it noticed that the server is gone.
  [[nodiscard]] bool has_long_limits() const { return limit_ > context_.usual_limit; }

 private:
  enum class Role { separate, master, session };

  void take_step();
  [[nodiscard]] bool shares() const;
  void consider_master();
  void ask_budget();
  void join(const SharedLogin::Master& master);
  void on_turn(const LoginDecision& decision);
  void log_in();
  void run(const std::vector<std::string>& command);
  void fail_later(Result<LoginDecision> why);
  [[nodiscard]] LineProcess::Handlers process_handlers();
  void on_output();
  void on_end(ProcessEnd end);

  LoginContext& context_;
  Handlers handlers_;
  Route route_ = Route::usual;
  std::vector<std::string> options_;
  Role role_ = Role::separate;
  std::chrono::nanoseconds shares_until_{};
  std::optional<SshDestinationQuery> query_;
  bool has_considered_master_ = false;
  bool may_start_master_ = false;
  std::string socket_;
  std::unique_ptr<LineProcess> process_;
  UniqueFd report_;
  bool is_logging_in_ = false;
  bool has_output_ = false;
  bool is_unrecorded_ = false;  // The ledger has no file for the report.
  std::chrono::nanoseconds requested_{};
  std::chrono::seconds delay_{};
  std::chrono::nanoseconds began_{};
  std::chrono::seconds limit_{};
  std::chrono::milliseconds poll_period_{};
  boost::asio::steady_timer timer_;
  Alive alive_;
};

}  // namespace dexlock
