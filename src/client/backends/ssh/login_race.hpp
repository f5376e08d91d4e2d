// Starts other logins when an SSH login has been silent for a few seconds. The first login stays in
// the race, because it may only be slow. There are two reasons to try another way:
//
// - A master connection may have lost its server without knowing.
// - The server's first address may drop packets, or accept connections and then hang. ssh tries the
//   next address only after its whole timeout in the first case, and never in the second.
//
// Threads: the event loop's.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/ssh/ssh_login.hpp"
#include "net/side_thread.hpp"
#include "os/alive.hpp"

namespace dexlock {

class LoginRace {
 public:
  // `winner` receives the events of the leading login.
  LoginRace(LoginContext& context, SshLogin::Handlers winner);
  LoginRace(const LoginRace&) = delete;
  LoginRace& operator=(const LoginRace&) = delete;
  ~LoginRace();  // Retires a shared login whose session is late.

  void start();
  [[nodiscard]] bool adopt(KeptConnection& kept);
  // Ends the race, because the leading login has reached a lock server.
  void decide();
  // Makes the login that avoids a silent master connection the leading one, if there is one.
  void avoid_master();

  [[nodiscard]] SshLogin& leader() const { return *logins_.at(leader_); }

 private:
  SshLogin& add_login();
  void after_delay(LoginTime delay, std::function<void()> action);
  void watch_session();
  void check_master();
  void go_around_master();
  void read_configuration();
  void look_up(const SshSettings& settings);
  void try_address(const SshSettings& settings, const std::string& address);
  void on_line(int login, std::string_view line);
  void on_end(int login, const ProcessEnd& end);

  LoginContext& context_;
  SshLogin::Handlers winner_;
  std::map<int, std::unique_ptr<SshLogin>> logins_;
  int last_login_ = 0;
  int leader_ = 1;
  bool has_master_ = false;  // The first login is a session on a master connection.
  bool is_session_late_ = false;
  std::optional<ProcessEnd> refusal_;  // This is reported if the leading login times out.
  boost::asio::steady_timer timer_;
  std::vector<std::unique_ptr<LineProcess>> queries_;
  std::optional<SideThread> resolver_;
  Alive alive_;
};

}  // namespace dexlock
