// Carries `failover reload` and `restart` to this host's supervisor, and returns its answer.
//
// Each connection to the socket `requests` in the package's directory has one request: "reload",
// "restart" or "ping". The answer is "done WARNING", "invalid REASON", "refused REASON" or
// "restarting". After "restarting", the caller pings the new program. A supervisor that could not
// create its socket gets a signal instead.
//
// Threads: one.
#pragma once

#include <chrono>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "failover/rules/guard_message.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

// This is the supervisor's end. It never waits for a caller.
class SupervisorRequests {
 public:
  // The process must hold the supervisor's lock. If the socket cannot be created, this only logs a
  // warning, because a running package needs its supervisor even on a full disk.
  explicit SupervisorRequests(const std::filesystem::path& directory);

  [[nodiscard]] std::vector<int> fds() const;
  // Returns the requests that have arrived since the last call.
  [[nodiscard]] std::vector<std::string> take();
  // Answers all callers for which take() has returned this request.
  void answer(std::string_view request, const Words& words);
  void stop_listening() { listener_.reset(); }

 private:
  struct Caller {
    UniqueFd socket;
    std::string request{};
  };

  UniqueFd listener_;
  std::vector<Caller> callers_;
  bool can_accept_ = true;
};

struct SupervisorAnswer {
  enum class Kind { done, unconfirmed, invalid, refused, absent, exited, timed_out };
  Kind kind;
  std::string text{};  // This is the reason for a refusal, or a warning after a success.
};

// Sends "reload" or "restart", and blocks until the result is known or `limit` has passed.
[[nodiscard]] SupervisorAnswer request_of_supervisor(const std::filesystem::path& directory,
                                                     std::string request,
                                                     std::chrono::milliseconds limit);

}  // namespace dexlock
