#include "client/api/server_condition.hpp"

#include <algorithm>

#include "base/try.hpp"
#include "client/admin/job_inspector.hpp"
#include "client/api/shared_engine.hpp"
#include "client/api/unfinished_engines.hpp"
#include "client/ops/async_lease.hpp"
#include "client/ops/operation_deadline.hpp"
#include "client/ops/read_record.hpp"
#include "client/ops/time_limit.hpp"

namespace dexlock {
namespace {

// Returns `usual` if this process has no connections, or its event loop is stalled.
std::chrono::milliseconds derive_from_servers(
    std::chrono::milliseconds usual,
    std::chrono::milliseconds (*derive)(const Cluster&, std::chrono::milliseconds)) {
  constexpr std::chrono::milliseconds kLoopLimit{250};
  const auto context = ClientContext::load();
  const auto shared = context ? SharedEngine::of(*context, false) : nullptr;
  if (shared && shared->responds_within(kLoopLimit)) {
    shared->call([&] { usual = derive(shared->engine().cluster(), usual); });
  }
  return usual;
}

std::chrono::milliseconds time_for_operation(const Cluster& cluster,
                                             std::chrono::milliseconds least) {
  const Nanoseconds delay =
      cluster.load().may_still_answer() ? cluster.load().reply_delay() : Nanoseconds();
  return std::max(least,
                  std::chrono::floor<std::chrono::milliseconds>(kRepliesPerOperation * delay));
}

}  // namespace

std::string renewal_problems(const Lease& lease) {
  const auto* ours = library_lease(&lease);
  return ours != nullptr ? ours->renewal_problems() : std::string();
}

bool runs_other_command(const Lease& lease) {
  const auto* ours = library_lease(&lease);
  return ours != nullptr && ours->runs_other_command();
}

std::string loss_summary(const Lease& lease) {
  const std::string loss = lease.loss();
  return loss.substr(0, loss.find(" | "));
}

std::chrono::milliseconds limit_for_servers(std::chrono::milliseconds usual) {
  return derive_from_servers(usual, time_for_operation);
}

std::chrono::milliseconds limit_for_releases(std::chrono::milliseconds usual) {
  return derive_from_servers(usual, [](const Cluster& cluster, std::chrono::milliseconds least) {
    const auto most =
        std::chrono::floor<std::chrono::milliseconds>(2 * cluster.servers().longest_lease());
    return std::max(least, std::min(time_for_operation(cluster, least), most));
  });
}

std::chrono::milliseconds timeout_for_servers(std::chrono::milliseconds usual) {
  return derive_from_servers(usual, brief_lease_for);
}

Result<void> measure_servers(const std::string& name) {
  constexpr TimeLimit kLimit = TimeLimit::at_least(std::chrono::seconds(10));
  TRY_ASSIGN(const auto context, ClientContext::load());
  TRY(SharedEngine::of(context)->run<Record>([&](Engine& engine, auto done) {
    return start_patient_read(engine, name, kLimit, std::move(done));
  }));
  return {};
}

Result<std::unique_ptr<Inspector>> open_patient_inspector(const InspectorOptions& options) {
  return JobInspector::open(options, std::nullopt, true);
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

std::vector<std::string> variables_of_servers() {
  const auto context = ClientContext::load();
  if (!context) {
    return {};
  }
  auto [names, login] = store_variables(context->present_config());
  names.insert(names.end(), login.begin(), login.end());
  return names;
}

bool wait_for_releases(std::chrono::milliseconds limit) {
  return wait_for_pending_releases(limit) != PendingReleases::State::awaited;
}

std::chrono::milliseconds limit_for_exit(std::chrono::milliseconds usual) {
  return wait_for_releases({}) ? usual : limit_for_servers(usual);
}

bool give_up_releases() {
  const bool had_any = wait_for_pending_releases({}) != PendingReleases::State::none;
  return !drop_pending_releases() && had_any;
}

}  // namespace dexlock
