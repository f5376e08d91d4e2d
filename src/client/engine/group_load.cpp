#include "client/engine/group_load.hpp"

#include <algorithm>
#include <array>
#include <span>

#include "protocol/session/fast_ballot_wait.hpp"

namespace dexlock {

// If no majority is answering, the slowest server counts.
GroupLoad::Duration GroupLoad::of_fastest_majority(Duration (*measure)(const GroupServer&)) const {
  std::array<Duration, kServersMax> values{};
  std::size_t answering = 0;
  Duration slowest{};
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    const Duration value = measure(servers_[index]);
    slowest = std::max(slowest, value);
    if (servers_.takes_requests(index) && !servers_[index].requests.is_silent()) {
      values.at(answering++) = value;
    }
  }
  std::ranges::sort(std::span(values).first(answering));
  const std::size_t needed = majority(servers_.size());
  return answering < needed ? slowest : values.at(needed - 1);
}

bool GroupLoad::holds_for_majority(const auto& condition) const {
  return std::cmp_greater_equal(std::ranges::count_if(servers_, condition),
                                majority(servers_.size()));
}

GroupLoad::Duration GroupLoad::reply_delay() const {
  return of_fastest_majority(
      [](const GroupServer& server) { return server.requests.limits().reply_delay(); });
}

// A waiter's latest request may have taken one call, while claiming a lock takes several more if it
// loses a race. Brief delays are ignored, because a dead waiter costs the others its claim time.
GroupLoad::Duration GroupLoad::handover_delay() const {
  constexpr std::chrono::seconds kIgnored{1};
  constexpr int kFurtherCalls = 4;
  const Duration call = of_fastest_majority(
      [](const GroupServer& server) { return server.connection.call_delay().value(); });
  return std::max(reply_delay(), call + kFurtherCalls * (call - kIgnored));
}

GroupLoad::Duration GroupLoad::reply_jitter() const {
  return of_fastest_majority(
      [](const GroupServer& server) { return server.requests.limits().jitter(); });
}

// Jitter counts for at most one round trip here, because a classic ballot costs no more than that.
bool GroupLoad::suits_fast_ballot() const {
  const Duration usual = of_fastest_majority(
      [](const GroupServer& server) { return server.requests.limits().votes().median(); });
  const Duration limit =
      usual + fast_ballot_wait(usual, std::min(reply_jitter(), usual / kJittersAwaited));
  const auto in_time = std::ranges::count_if(servers_, [limit](const GroupServer& server) {
    return server.requests.limits().votes().shortest() <= limit;
  });
  return servers_.all_up() && std::cmp_greater_equal(in_time, fast_quorum(servers_.size()));
}

GroupLoad::Duration GroupLoad::request_limit() const {
  return of_fastest_majority(
      [](const GroupServer& server) { return server.requests.limits().limit(Traffic::ordinary); });
}

// A holder renews five times per lease. Each renewal needs the key to itself for a read and a
// write, and a third call leaves room for the clients that join, leave and wait.
std::optional<std::size_t> GroupLoad::holders_that_can_renew(Duration lease) const {
  constexpr int kCallsPerLease = 5 * 3;
  constexpr std::int64_t kAlwaysAdmitted = 3;
  const auto& greeting = servers_[0].state.greeting;
  const Duration call = servers_[0].connection.call_delay().fastest();
  if (!greeting || !greeting->store.renewals_compete || call.count() == 0 || lease.count() == 0) {
    return std::nullopt;
  }
  return static_cast<std::size_t>(
      std::max<std::int64_t>(kAlwaysAdmitted, lease / (kCallsPerLease * call)));
}

bool GroupLoad::may_still_answer() const {
  return holds_for_majority(
      [](const GroupServer& server) { return server.connection.may_still_answer(); });
}

bool GroupLoad::has_room() const {
  return holds_for_majority([](const GroupServer& server) {
    return server.requests.windows().has_room(Traffic::ordinary);
  });
}

bool GroupLoad::has_short_backlog() const {
  return holds_for_majority([](const GroupServer& server) {
    const RequestWindows& windows = server.requests.windows();
    return windows.backlog(Traffic::ordinary).size() < windows.size(Traffic::ordinary);
  });
}

bool GroupLoad::keeps_up_with_renewals() const {
  return holds_for_majority([](const GroupServer& server) {
    return server.requests.windows().backlog(Traffic::renewal).empty();
  });
}

bool GroupLoad::has_answered(std::uint64_t asked) const {
  const auto is_later = [asked](const std::deque<PendingRequest>& queue) {
    return queue.empty() || queue.front().id >= asked;
  };
  return holds_for_majority([&](const GroupServer& server) {
    const RequestWindows& windows = server.requests.windows();
    return server.state.connected && is_later(windows.in_flight()) &&
           is_later(windows.backlog(Traffic::renewal));
  });
}

bool GroupLoad::awaits_answers() const {
  return std::ranges::any_of(servers_, [](const GroupServer& server) {
    return !server.state.down && !server.requests.windows().in_flight().empty();
  });
}

}  // namespace dexlock
