#include "cli/inspect/heartbeat_watch.hpp"

#include <algorithm>
#include <utility>

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kHeartbeatPollInterval{250};

}  // namespace

bool was_active_since(const HolderStatus& holder, const LockStatus& earlier) {
  const auto before = std::ranges::find(earlier.holders, holder.token, &HolderStatus::token);
  return before == earlier.holders.end() || holder.heartbeat > before->heartbeat;
}

LockStatus watch_heartbeats(Inspector& inspector, const LockStatus& first,
                            std::chrono::steady_clock::time_point deadline) {
  const auto is_decided = [&](const HolderStatus& holder) {
    return holder.lapsed || was_active_since(holder, first);
  };
  LockStatus latest = first;
  std::chrono::milliseconds pause{0};
  while (!std::ranges::all_of(latest.holders, is_decided) &&
         std::chrono::steady_clock::now() + pause < deadline) {
    inspector.wait(std::exchange(pause, kHeartbeatPollInterval));
    auto reading = inspector.lock(first.name);
    if (!reading || !is_read_from_majority(*reading)) {
      break;
    }
    latest = std::move(reading->lock);
  }
  return latest;
}

bool is_read_from_majority(const OneLockStatus& reading) {
  const auto shown = std::ranges::count_if(
      reading.on_server, [](const LockOnServer& server) { return server.lock.has_value(); });
  return reading.servers.usable && std::cmp_greater_equal(shown, reading.servers.majority);
}

}  // namespace dexlock
