// A link's connection to the keeper. Until it has a session, it reports the link's needs at short
// intervals, which also shows whether the keeper is alive.
//
// Threads: the event loop's. A handler may destroy the object.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>

#include "client/backends/ssh/keeper_message.hpp"
#include "dexlock/one_shot.hpp"
#include "net/line_socket.hpp"
#include "os/alive.hpp"

namespace dexlock {

class KeeperClient {
 public:
  struct Handlers {
    std::function<void(const KeeperOffer&)> on_session;
    std::function<void(std::string_view line)> on_line;
    std::function<void(const SessionEnd&)> on_end;
    // The link should log in itself. If the keeper is only late, on_session may still follow. The
    // note is empty unless the user may want to know. This can be called more than once.
    std::function<void(const std::string& note)> on_unavailable;
  };

  // No handler is called before this returns. `context` must outlive the object.
  KeeperClient(LoginContext& context, KeeperUse use, std::filesystem::path directory,
               KeeperRequest request, Handlers handlers);
  KeeperClient(const KeeperClient&) = delete;
  KeeperClient& operator=(const KeeperClient&) = delete;

  // These do nothing without a session.
  void write_line(std::string_view line);
  void retire_session() { write_line("retire"); }
  void leave_hint(const std::string& seen) { write_line('=' + escape_text(seen) + "\nseen"); }

  [[nodiscard]] const KeeperProgress& progress() const { return progress_; }

 private:
  void poll_later();
  void poll();
  void connect();
  void on_line(std::string_view line);
  void on_closed();
  void give_up(const std::string& note);

  LoginContext& context_;
  KeeperUse use_;
  std::filesystem::path directory_;
  KeeperRequest request_;
  Handlers handlers_;
  std::unique_ptr<LineSocket> socket_;
  KeeperMessageReader reader_;
  KeeperProgress progress_;
  int connections_ = 0;
  int silent_polls_ = 0;
  bool awaits_progress_ = false;
  bool has_session_ = false;
  boost::asio::steady_timer timer_;
  Alive alive_;
};

}  // namespace dexlock
