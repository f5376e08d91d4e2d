#include "client/ops/operation_deadline.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "client/engine/cluster.hpp"
#include "client/engine/quorum_status.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr milliseconds kDeadlineRecheck{1'000};
// Without this bound, a job with a timeout of a day would wait for hours for a host that is off.
constexpr std::chrono::seconds kToleratedSilenceMax{60};
// A quicker handshake is an ordinary login, and does not suggest that replies are slow.
constexpr std::chrono::seconds kSlowHandshake{2};
constexpr int kHandshakesPerOperation = 6;

// Until the first reply, only the handshakes show how slow the servers are.
nanoseconds slow_handshake_since(const Cluster& cluster, SteadyTime began) {
  std::vector<nanoseconds> times;
  for (std::size_t server = 0; server < cluster.size(); ++server) {
    const ConnectionState& connection = cluster.servers()[server].state;
    if (const auto took = connection.greeted_after) {
      const bool counts = *took >= kSlowHandshake && connection.opened + *took >= began;
      times.push_back(counts ? *took : nanoseconds());
    }
  }
  std::ranges::sort(times);
  const std::size_t needed = majority(cluster.size());
  return times.size() < needed ? nanoseconds() : times[needed - 1];
}

nanoseconds time_for_slow_servers(const Cluster& cluster, SteadyTime began) {
  return std::max(kRepliesPerOperation * cluster.load().reply_delay(),
                  kHandshakesPerOperation * slow_handshake_since(cluster, began));
}

// An external store that reports lost races is answering, and the next attempt may win.
bool has_lost_races(const Cluster& cluster, const std::string& name) {
  const Fault* fault = cluster.servers()[0].requests.fault_of(name);
  return fault != nullptr && fault->kind == FaultKind::busy &&
         cluster.servers().capabilities(0).times_its_calls && cluster.load().may_still_answer();
}

// A host that knows no group follows a minority to other servers only once the rest of its list has
// answered or timed out. If each call ended before that, the host would never find the group.
bool waits_to_follow_group(const Cluster& cluster) {
  for (std::size_t server = 0;
       server < cluster.size() && cluster.discovery().may_learn_of_members(); ++server) {
    const auto& greeting = cluster.servers()[server].state.greeting;
    if (greeting && greeting->identity.proposed && greeting->identity.proposed->epoch > Epoch{1} &&
        !std::ranges::is_permutation(greeting->identity.proposed->addresses,
                                     shown_names(cluster.config()))) {
      return true;
    }
  }
  return false;
}

}  // namespace

OperationDeadline::OperationDeadline(const Cluster& cluster, std::string name, TimeLimit limit,
                                     nanoseconds silence)
    : cluster_(cluster),
      name_(std::move(name)),
      limit_(limit),
      allowed_(cluster.servers().is_local() ? nanoseconds() : silence),
      began_(cluster.runtime().steady_now()) {}

milliseconds OperationDeadline::next_check() {
  const auto waited = std::chrono::ceil<milliseconds>(cluster_.runtime().steady_now() - began_);
  if (waited < limit_.least) {
    return limit_.least - waited;
  }
  if (limit_.may_grow() && waits_to_follow_group(cluster_)) {
    allowed_ = std::max<nanoseconds>(allowed_, waited + kDeadlineRecheck + limit_.least);
  } else if (!limit_.may_grow() ||
             !(may_only_be_slow(cluster_, name_) || has_lost_races(cluster_, name_))) {
    return {};
  }
  allowed_ = std::max(allowed_, time_for_slow_servers(cluster_, began_));
  const auto needed = std::chrono::floor<milliseconds>(allowed_);
  return std::clamp(std::min(needed, limit_.most) - waited, milliseconds(0), kDeadlineRecheck);
}

// A reply may take a sixth of the timeout. The rest is a margin.
nanoseconds tolerated_silence(nanoseconds timeout) {
  return std::min<nanoseconds>(timeout / 5, kToleratedSilenceMax);
}

// A PostgreSQL database refuses leases that exceed its max_timeout.
milliseconds brief_lease_for(const Cluster& cluster, milliseconds usual) {
  constexpr milliseconds kLongestLease = std::chrono::minutes(10);
  milliseconds lease = std::clamp(std::chrono::ceil<milliseconds>(8 * cluster.load().reply_delay()),
                                  usual, kLongestLease);
  for (const ServerEntry& entry : cluster.config().servers) {
    if (entry.max_timeout.count() > 0) {
      lease = std::min<milliseconds>(lease, entry.max_timeout);
    }
  }
  return lease;
}

bool deserves_another_attempt(const Cluster& cluster, const std::string& name, SteadyTime began,
                              milliseconds login_limit) {
  // An attempt that has failed within a second has not timed out.
  const auto waited = cluster.runtime().steady_now() - began;
  const bool awaits_login =
      waited < std::max(kGreetingLimit, login_limit) && cluster.servers().awaits_first_handshakes();
  return waited >= std::chrono::seconds(1) &&
         (awaits_login || waited < time_for_slow_servers(cluster, began)) &&
         may_only_be_slow(cluster, name);
}

}  // namespace dexlock
