// An SSH session that the keeper shares between its callers, from its login to its end.
//
// Threads: the keeper's. All times are readings of the boot clock.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/backends/ssh/keeper_message.hpp"
#include "client/backends/ssh/rules/multiplexer.hpp"
#include "client/backends/ssh/rules/shell_stream.hpp"
#include "client/backends/ssh/ssh_destination.hpp"

namespace dexlock {

class KeptSession {
 public:
  using Time = std::chrono::nanoseconds;
  using Client = std::shared_ptr<Multiplexer::Client>;

  // Logs in from `directory`. `caller` is used only until the greeting. `on_change` is called after
  // the greeting and at the end, and must not destroy the object.
  KeptSession(boost::asio::io_context& loop, const KeeperRequest& request,
              const SshDestination& destination, const std::string& directory,
              std::function<LoginCaller()> caller, std::function<void()> on_change);

  [[nodiscard]] KeeperProgress progress() const {
    return {ssh_->has_started(), ssh_->instead_of_greeting()};
  }
  [[nodiscard]] bool has_greeted() const { return lines_.has_value(); }
  // Returns true if the server has owed a reply for a few seconds.
  [[nodiscard]] bool is_silent() const;
  // Returns true while a new request to the same destination may use the session.
  [[nodiscard]] bool is_recent() const;
  // Returns true if the session has no further use, or has had no caller for `idle`.
  [[nodiscard]] bool is_over(std::chrono::seconds idle) const;

  // These require a greeting. `asked` is the time of the caller's request.
  [[nodiscard]] KeeperOffer offer(Time asked) const;
  [[nodiscard]] Client join(Multiplexer::Write write) { return lines_->join(std::move(write)); }
  [[nodiscard]] bool send(const Client& client, std::string_view line);
  void leave(const Client& client);

  const std::string key;          // See KeeperRequest.
  const std::string destination;  // This is the digest of an SshDestination, and may be empty.
  LoginContext context;
  std::string group;  // This is empty unless the server is a member of one.
  std::string seen;
  std::optional<SessionEnd> end;
  bool is_overdue = false;  // A caller has waited too long, so it is silent until its next line.
  bool is_retired = false;  // It takes no more callers.

 private:
  void on_greeting(const std::string& line);
  void on_line(std::string_view line);
  void fail(const SessionEnd& how);

  std::function<void()> on_change_;
  std::string greeting_;
  std::optional<Multiplexer> lines_;
  std::optional<ShellStream> shell_;  // This is empty if the server runs dex-lock.
  Time began_;
  Time greeted_{};
  Time replied_{};
  Time asked_{};  // The server last went from idle to busy then.
  Time left_{};   // The latest caller left then.
  std::optional<SshSession> ssh_;
};

}  // namespace dexlock
