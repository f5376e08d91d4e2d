// Starts other logins when an SSH login has been silent for a few seconds. The first login stays in
// the race, because it may only be slow. There are two reasons to try another way:
//
// - The user's master connection may have lost its server without knowing.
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

#include "net/line_process.hpp"
#include "net/side_thread.hpp"
#include "os/alive.hpp"

namespace dexlock {

class LoginRace {
 public:
  using Command = std::vector<std::string>;
  using Login = std::unique_ptr<LineProcess>;

  struct Handlers {
    std::function<Result<Login>(const Command&, LineProcess::Handlers)> log_in;
    std::function<void(const Login&)> let_finish;       // This login is no longer needed.
    std::function<void(const ProcessEnd&)> on_refused;  // Another address has refused the login.
    LineProcess::Handlers winner;  // These receive the deciding event, and all later ones.
  };

  // A rival that wins takes the place of `first`.
  LoginRace(boost::asio::io_context& loop, Login& first, Handlers handlers);

  void start(Command command);  // `command` has started `first`.
  void stop();
  // Replaces `first` with the login that avoids the master connection, if there is one.
  void avoid_master();

 private:
  void run_ssh(const Command& command, LineProcess::Handlers handlers);
  void check_master();
  void read_configuration();
  void look_up(std::map<std::string, std::string> settings);
  void try_addresses(const std::vector<std::string>& addresses, const std::string& alias);
  void add_rival(const Command& command);
  void on_line(int rival, std::string_view line);
  void on_end(int rival, const ProcessEnd& end);

  boost::asio::io_context& loop_;
  Login& first_;
  Handlers handlers_;
  Command command_;
  boost::asio::steady_timer timer_;
  std::unique_ptr<LineProcess> query_;
  std::optional<SideThread> resolver_;
  std::map<int, Login> rivals_;
  int last_rival_ = 0;
  bool has_master_ = false;
  Alive alive_;
};

}  // namespace dexlock
