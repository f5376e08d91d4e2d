// A session on an SSH server, from its login to its end. If the login has been silent for a few
// seconds, others race with it. There are two reasons to try another way:
//
// - The user's own master connection may have lost its server without knowing.
// - The server's first address may drop packets, or accept connections and then hang. ssh tries the
//   next address only after its whole timeout in the first case, and never in the second.
//
// Threads: the event loop's. A handler may destroy the object.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/ssh/greeting.hpp"
#include "client/backends/ssh/ssh_login.hpp"
#include "client/backends/ssh/ssh_settings.hpp"
#include "net/side_thread.hpp"
#include "os/alive.hpp"

namespace dexlock {

struct SessionEnd {
  Error why;
  bool was_reset = false;    // See Link::was_reset().
  bool was_refused = false;  // See LoginCaller.
};

class SshSession {
 public:
  struct Handlers {
    std::function<void(const std::string& line)> on_greeting;
    std::function<void(std::string_view line)> on_line;  // This is for the lines after that.
    std::function<void(const SessionEnd&)> on_end;
  };

  // Starts the login. No handler is called before this returns.
  SshSession(LoginContext& context, Handlers handlers);
  SshSession(const SshSession&) = delete;
  SshSession& operator=(const SshSession&) = delete;

  // Requires: on_greeting has been called.
  void write_line(const std::string& line) { leader().process()->write(line + '\n'); }
  // Returns false while the login waits for its turn.
  [[nodiscard]] bool has_started() const { return leader().process() != nullptr; }
  // See Link::instead_of_greeting().
  [[nodiscard]] std::string instead_of_greeting() const;

 private:
  [[nodiscard]] SshLogin& leader() const { return *logins_.at(leader_); }
  [[nodiscard]] std::vector<std::string> command(const std::vector<std::string>& options) const;
  SshLogin& add_login();
  void after_delay(std::function<void()> action);
  void decide();
  void check_master();
  void look_up(const SshSettings& settings);
  void try_address(const SshSettings& settings, const std::string& address);
  void on_line(int login, std::string_view line);
  void on_end(int login, const ProcessEnd& end);
  void fail(Error why, bool was_reset = false);

  LoginContext& context_;
  Handlers handlers_;
  GreetingFinder finder_;
  std::map<int, std::unique_ptr<SshLogin>> logins_;
  int last_login_ = 0;
  int leader_ = 1;
  bool has_greeted_ = false;
  bool has_master_ = false;            // The first login is a session on the user's own master.
  std::optional<ProcessEnd> refusal_;  // This is reported if the leading login times out.
  boost::asio::steady_timer timer_;
  std::vector<std::unique_ptr<LineProcess>> queries_;
  std::optional<SideThread> resolver_;
  Alive alive_;
};

}  // namespace dexlock
