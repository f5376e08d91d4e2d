// Chooses among the connections to one server that earlier commands have left with the keeper.
// ConnectionPurpose states the rule.
//
// Each connection is kept under the key COMMAND/GROUP/DESTINATION, and the keeper selects by a
// pattern. A command therefore never takes, and cannot close, a connection that it may not use.
//
// Threads: one.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "client/backends/connection_pool.hpp"
#include "client/backends/native/conversation.hpp"

namespace dexlock {

struct ReusableConnection {
  KeptConnection kept;
  std::string destination{};       // This is the digest of an SshDestination, and may be empty.
  std::chrono::seconds started{};  // The session began then. Its shared login may be older.
  Unfinished unfinished{};
};

class ReusableConnections {
 public:
  ReusableConnections() = default;
  // `pool` may be null. `command` is a digest of what the connections run. All times are readings
  // of the boot clock.
  ReusableConnections(ConnectionPool* pool, std::string command);

  [[nodiscard]] std::optional<ReusableConnection> take_for_request(const std::string& destination,
                                                                   std::chrono::seconds now) const;
  // Returns the newest connection to this group, whatever its age and destination.
  [[nodiscard]] std::optional<ReusableConnection> take_for_group(const std::string& group) const;
  // Returns a connection whose handshake is still unread. An empty destination matches all.
  [[nodiscard]] std::optional<ReusableConnection> take_pending(
      const std::string& destination) const;

  // Closes the connection instead if its server seems to hang. `group` is empty if it is unknown.
  void keep(ReusableConnection connection, const std::string& group) const;

  [[nodiscard]] static bool is_recent(const KeptConnection& kept, std::chrono::seconds now);

 private:
  [[nodiscard]] std::optional<ReusableConnection> take(const std::string& pattern,
                                                       std::uint64_t since) const;

  ConnectionPool* pool_ = nullptr;
  std::string command_;
};

}  // namespace dexlock
