// Connections that outlive the call that opened them.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

// A connection that is kept. Destroying it ends it.
struct KeptConnection {
  KeptConnection() = default;
  KeptConnection(KeptConnection&&) = default;
  KeptConnection& operator=(KeptConnection&& other) noexcept;
  KeptConnection(const KeptConnection&) = delete;
  KeptConnection& operator=(const KeptConnection&) = delete;
  ~KeptConnection() { end(); }

  void end();  // kills the process, if it is still this object's

  UniqueFd input;  // of the process
  UniqueFd output;
  UniqueFd errors;
  UniqueFd process;         // pidfd
  UniqueFd login_report;    // This is valid until the outcome of the login has been reported.
  std::uint64_t since = 0;  // seconds of the boot clock
  std::string rest;         // no blanks
  std::string greeting;
};

// Holds the connections that Link::keep() leaves behind for later calls.
class ConnectionPool {
 public:
  virtual ~ConnectionPool() = default;
  // Returns the newest connection whose key matches this shell pattern, unless it was made before
  // `since`. It is for this caller alone. Waits only briefly.
  virtual std::optional<KeptConnection> take(const std::string& pattern, std::uint64_t since) = 0;
  virtual void keep(const std::string& key, KeptConnection connection) = 0;
};

}  // namespace dexlock
