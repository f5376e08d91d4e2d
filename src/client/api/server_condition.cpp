#include "client/api/server_condition.hpp"

#include <algorithm>

#include "client/api/shared_engine.hpp"
#include "client/api/unfinished_engines.hpp"
#include "client/ops/async_lease.hpp"
#include "client/ops/time_limit.hpp"

namespace dexlock {

std::string renewal_problems(const Lease& lease) {
  const auto* ours = library_lease(&lease);
  return ours != nullptr ? ours->renewal_problems() : std::string();
}

std::string loss_summary(const Lease& lease) {
  const std::string loss = lease.loss();
  return loss.substr(0, loss.find(" | "));
}

std::chrono::milliseconds limit_for_servers(std::chrono::milliseconds usual) {
  constexpr std::chrono::milliseconds kLoopLimit{250};
  const auto context = ClientContext::load();
  const auto shared = context ? SharedEngine::of(*context, false) : nullptr;
  Nanoseconds delay{};
  if (shared && shared->responds_within(kLoopLimit)) {
    shared->call([&] {
      const Cluster& cluster = shared->engine().cluster();
      delay = cluster.load().may_still_answer() ? cluster.load().reply_delay() : Nanoseconds();
    });
  }
  return std::max(usual,
                  std::chrono::floor<std::chrono::milliseconds>(kRepliesPerOperation * delay));
}

std::string why_lease_is_too_long(std::chrono::milliseconds length) {
  const auto context = ClientContext::load();
  const auto allowed = context ? check_max_timeout(context->config, length) : Result<void>();
  return allowed ? std::string() : allowed.error().text;
}

std::function<bool()> watch_configuration() {
  return [earlier = ClientContext::load()] {
    const auto current = ClientContext::load();
    return current && !(earlier && earlier->config == current->config);
  };
}

bool wait_for_releases(std::chrono::milliseconds limit) {
  return wait_for_pending_releases(limit) != PendingReleases::State::awaited;
}

std::chrono::milliseconds limit_for_exit(std::chrono::milliseconds usual) {
  return wait_for_releases({}) ? usual : limit_for_servers(usual);
}

bool give_up_releases() {
  const bool had_any = wait_for_pending_releases({}) != PendingReleases::State::none;
  drop_pending_releases();
  return had_any;
}

}  // namespace dexlock
