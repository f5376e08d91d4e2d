// Finds a session for each request to the keeper, and logs in if none fits. ConnectionPurpose
// states which sessions a request may use.
//
// Invariants:  a destination comes from an `ssh -G` that began after the request had arrived.
//              A search continues without its caller, because the next call may be just as short.
// Threads:     the keeper's.
#pragma once

#include <filesystem>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>

#include "client/backends/ssh/keeper/kept_session.hpp"

namespace dexlock {

struct SessionSearch {
  struct Lookup {
    KeptSession::Time began;
    std::optional<SshDestinationQuery> query;
  };

  KeeperRequest request;
  LoginCaller caller;
  KeptSession::Time began{};
  // This is called at most once, and is empty if nobody is waiting. The caller has to log in itself
  // if the session is null. Otherwise the session has greeted or has ended.
  std::function<void(const std::shared_ptr<KeptSession>&)> on_found{};
  std::shared_ptr<Lookup> lookup{};
  std::optional<SshDestinationQuery> check{};
  std::shared_ptr<KeptSession> login{};

  [[nodiscard]] KeeperProgress progress() const;
};

class SessionFinder {
 public:
  // Logins run in `directory` if they can. `on_change` must arrange for a later call of advance().
  SessionFinder(boost::asio::io_context& loop, std::filesystem::path directory,
                std::function<void()> on_change)
      : loop_(loop), directory_(std::move(directory)), on_change_(std::move(on_change)) {}

  void add(std::shared_ptr<SessionSearch> search);
  // Takes every step that is due. Call this regularly, and often while is_searching().
  void advance(std::chrono::seconds idle);
  [[nodiscard]] bool is_searching() const { return !searches_.empty(); }

 private:
  [[nodiscard]] bool step(SessionSearch& search);
  [[nodiscard]] bool step_toward_login(SessionSearch& search, const SshDestination& destination);
  void admit(const std::shared_ptr<KeptSession>& session);
  void use_session_of_group(SessionSearch& search);
  void look_up(SessionSearch& search);
  [[nodiscard]] bool waits_for_another(const SessionSearch& search,
                                       const std::string& digest) const;

  boost::asio::io_context& loop_;
  std::filesystem::path directory_;
  std::function<void()> on_change_;
  std::list<std::shared_ptr<SessionSearch>> searches_;
  std::list<std::shared_ptr<KeptSession>> sessions_;  // The newest one comes first.
  std::map<std::string, std::string> latest_groups_;  // The newest login of each key led there.
};

}  // namespace dexlock
