// One attempt to start the remote command on an SSH server. It waits until the budget allows a
// login, and reports the outcome.
//
// Invariants:  a login that is still under way when this object is destroyed continues in the
//              background, because sshd would charge for it.
// Threads:     the event loop's. A handler may destroy the object.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/backends/ssh/login_ledger.hpp"
#include "client/backends/ssh/ssh_call.hpp"
#include "net/line_process.hpp"
#include "os/alive.hpp"

namespace dexlock {

// Returns how long a caller waits for a login or session of another caller before it makes its own.
[[nodiscard]] LoginTime longest_sharing_delay(const LoginCaller& caller);

// All attempts of one caller use this, so it must outlive them.
struct LoginContext {
  boost::asio::io_context& loop;
  SshCall call;
  std::function<LoginCaller()> caller;
  LoginLedger ledger{call.ledger, {call.keys.begin(), call.keys.end()}};
  bool was_refused = false;
};

class SshLogin {
 public:
  struct Handlers {
    std::function<void(std::string_view line)> on_line;
    std::function<void(const ProcessEnd&)> on_end;
    std::function<void(const Error&)> on_not_started;  // ssh cannot be run, or logins are paused.
    std::function<void()> on_started = [] {};
  };

  SshLogin(LoginContext& context, Handlers handlers);
  SshLogin(const SshLogin&) = delete;
  SshLogin& operator=(const SshLogin&) = delete;
  ~SshLogin();

  // `options` are added to ssh's arguments. Only on_started can be called before this returns.
  void start(std::vector<std::string> options = {}, bool is_other_address = false);
  // Ends the login's claim on the budget with one of the reports in login_ledger.hpp.
  void report(std::string_view text);

  // Returns null while the attempt waits for its turn.
  [[nodiscard]] LineProcess* process() const { return process_.get(); }
  [[nodiscard]] bool has_output() const { return has_output_; }
  // Returns how long the attempt waited for its turn.
  [[nodiscard]] std::chrono::seconds delay() const {
    return std::chrono::floor<std::chrono::seconds>(began_ - requested_);
  }

 private:
  [[nodiscard]] std::chrono::seconds age() const;
  void ask_budget();
  void log_in();
  void fail_later(Error why);
  [[nodiscard]] LineProcess::Handlers process_handlers();
  void on_end(const ProcessEnd& end);

  LoginContext& context_;
  Handlers handlers_;
  std::vector<std::string> options_;
  bool is_other_address_ = false;
  std::unique_ptr<LineProcess> process_;
  UniqueFd report_;
  bool is_logging_in_ = false;
  bool has_output_ = false;
  bool is_unrecorded_ = false;  // The ledger has no file for the report.
  std::chrono::nanoseconds requested_{};
  std::chrono::nanoseconds began_{};
  std::chrono::seconds limit_{};
  std::chrono::milliseconds poll_period_{};
  boost::asio::steady_timer timer_;
  Alive alive_;
};

}  // namespace dexlock
