// Finds out where a new login would go, so that an open connection is reused only if it goes to the
// same place. It runs `ssh -G` for the server and for each jump host. With CanonicalizeHostname,
// that queries DNS.
//
// Threads: the event loop's.      Never does: log in.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/backends/ssh/ssh_settings.hpp"

namespace dexlock {

struct SshDestination {
  SshSettings settings;  // These are the server's own.
  // This covers the whole route. It is empty if the route is unknown, as with a ProxyCommand, whose
  // program can choose another server each time.
  std::string digest;
  bool depends_on_caller = false;  // A login on this route may fail in another working directory.
};

class SshDestinationQuery {
 public:
  // `command` is a result of ssh_argv(). `done` must not destroy this object.
  SshDestinationQuery(boost::asio::io_context& loop, std::vector<std::string> command,
                      ProcessPlace place, std::function<void()> done);
  SshDestinationQuery(const SshDestinationQuery&) = delete;
  SshDestinationQuery& operator=(const SshDestinationQuery&) = delete;

  // If ssh cannot be queried, `done` is called before this returns.
  void start();
  // Returns null until the query has ended.
  [[nodiscard]] const SshDestination* result() const { return is_done_ ? &destination_ : nullptr; }

 private:
  void query(std::vector<std::string> command);
  void add_host(const SshSettings& settings);
  void finish();

  boost::asio::io_context& loop_;
  std::vector<std::string> command_;
  ProcessPlace place_;
  std::function<void()> done_;
  bool is_done_ = false;
  std::vector<std::unique_ptr<LineProcess>> queries_;
  std::string route_;
  SshDestination destination_;
};

}  // namespace dexlock
