// What a ServerConnection is given, and what it shows.
//
// Threads: plain values.
#pragma once

#include <algorithm>
#include <any>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "client/config/config.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

// All connections to one list of servers share these.
struct ConnectionSettings {
  Runtime& runtime;
  Config config;
  StatePath link_state = {};       // See HostMemory.
  KeeperAccess* keeper = nullptr;  // It must outlive the links.
  bool creates_stores = false;
  bool must_exist = false;  // See ServerLinkUse.
  // All limits are set as if replies and handshakes were known to take at least this long.
  std::chrono::milliseconds assumed_delay{};
  std::chrono::nanoseconds longest_lease{};  // No reply is of use for longer than this.
  SteadyTime needed_by{};                    // See GroupDiscovery::hurry().
  SteadyTime wait_ends{};                    // See GroupDiscovery::note_wait().
  std::string first_lock = {};               // The client has used its first lease on this lock.
  std::any shared_by_links = {};
  std::optional<ConnectionPurpose> purpose = {};
};

struct ConnectionState {
  std::string shown;
  std::unique_ptr<Link> link;
  std::uint64_t link_id = 0;
  bool opening = false;  // A handshake is awaited.
  bool connected = false;
  bool is_reused = false;                // Its handshake may then be an old one.
  std::optional<LinkGreeting> greeting;  // This is the latest one, even after a disconnect.
  std::optional<Error> down;
  std::optional<Error> retry_cause;  // A handshake has failed with this, and is being repeated.
  bool has_timed_out = false;        // The server is down only because it was too slow to respond.
  std::uint64_t disconnects = 0;
  SteadyTime opened{};
  std::optional<std::chrono::nanoseconds> greeted_after;
  SteadyTime failed_at{};
  SteadyTime greeting_due{};  // This applies while it is opening.
  SteadyTime next_attempt{};  // This applies while it is neither opening nor connected.
};

inline constexpr std::chrono::milliseconds kGreetingLimit{15000};  // This applies to a fast server.
// A command without a deadline of its own waits this long for servers that may only be slow.
inline constexpr std::chrono::milliseconds kSlowLoginLimit{30000};
// A server that is down is tried at least this often.
inline constexpr std::chrono::milliseconds kLongestRetry{15000};

// Returns how long to wait before the next try, if a server is needed within `left`. Whenever the
// server returns, it is then tried while half of the time still remains.
[[nodiscard]] constexpr SteadyTime::duration hurried_pause(SteadyTime::duration left) {
  return std::max<SteadyTime::duration>(left / 2, std::chrono::milliseconds(100));
}

// An error that arrives this quickly, compared with the server's usual delay, is not a timeout. It
// may have hit only one request, so one immediate repetition is worthwhile.
[[nodiscard]] constexpr bool is_quick_error(SteadyTime::duration took, SteadyTime::duration usual) {
  return took < std::max<SteadyTime::duration>(std::chrono::seconds(2), 3 * usual);
}
[[nodiscard]] inline bool may_be_transient(const Fault* fault) {
  return fault != nullptr &&
         (fault->kind == FaultKind::unreachable || fault->kind == FaultKind::busy);
}

}  // namespace dexlock
