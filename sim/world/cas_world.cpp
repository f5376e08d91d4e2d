#include "sim/world/cas_world.hpp"

#include <chrono>
#include <utility>

#include "client/backends/cas/rules/cas_root.hpp"
#include "client/backends/cas/rules/root_watch.hpp"
#include "sim/cas/simulated_cas_store.hpp"

namespace dexlock::sim {
namespace {

std::chrono::milliseconds max_timeout_of(const Scenario& scenario) {
  return (scenario.lease + scenario.stop) * scenario.lease_times_max;
}

}  // namespace

void CasWorld::add_servers() {
  route_cas_links(sim_, server_);
  has_lowered_wait_ = sim_.scenario.failover_every.count() != 0 && sim_.plant == Plant::none &&
                      happens(sim_.random, sim_.scenario.switchovers ? 100'000 : 400'000);
  form_group();
  if (sim_.scenario.bucket.ignores_if_match || sim_.scenario.bucket.ignores_if_none_match) {
    sim_.ends_at = sim_.scenario.faulty;  // Every client is refused.
    sim_.findings.ignore("refusal");
  }
  if (sim_.scenario.loses_records()) {  // A lost record takes all of these with it.
    for (const char* judge : {"jobs", "values", "freeze", "wishes"}) {
      sim_.findings.ignore(judge);
    }
  }
}

// Clients create only the newest format. In a brief run, the `idle` checker would count the time
// that forming a group takes.
void CasWorld::form_group() {
  const Scenario& scenario = sim_.scenario;
  if (scenario.cas != CasFlavor::postgresql) {
    if (scenario.brief) {
      server_.form_group({});
    }
    return;
  }
  CasRoot root{.longest = max_timeout_of(scenario) / (has_lowered_wait_ ? 3 : 1)};
  const bool is_old =
      scenario.upgrades || happens(sim_.random, scenario.switchovers ? 50'000 : 200'000);
  if (!is_old) {
    root.upgrade = kUpgradeDecided;
    root.spans = {.longest = scenario.lease + scenario.stop, .raised_at = true_wall_time({})};
  }
  if (is_old || scenario.brief || scenario.switchovers || has_lowered_wait_) {
    server_.form_group(root);
  }
  if (!is_old && scenario.switchovers && happens(sim_.random, 750'000)) {
    // Like a client's, this write may still be lost.
    const CasRead seen = server_.read(std::string(kCasRootKey));
    root = parse_root(seen.text).value();
    root.spans->state = SpansInUse::State::fixed;
    static_cast<void>(
        server_.write({std::string(kCasRootKey), seen.version, seen.lineage, root_text(root)}));
  }
  spans_in_use_ = scenario.lease + scenario.stop;
}

// A second failover may follow at once, which skips a timeline, or before the wait has ended.
void CasWorld::fail_over() {
  using enum CasServer::Failover;
  server_.fail_over(happens(sim_.random, 300'000) ? clean : lossy);
  if (happens(sim_.random, 500'000)) {
    server_.go_down_for(between(sim_.random, {}, sim_.scenario.down_max));
  }
  if (happens(sim_.random, 50'000)) {
    server_.fail_over();
  } else if (sim_.scenario.switchovers && happens(sim_.random, 300'000)) {
    fail_over_within(6 * sim_.scenario.lease);
  }
}

void CasWorld::fail_over_within(Nanoseconds longest) {
  sim_.after(between(sim_.random, {}, longest), [this] {
    if (!sim_.healed) {
      fail_over();
    }
  });
}

std::vector<std::string> CasWorld::list_for_host() {
  if (sim_.scenario.cas == CasFlavor::kubernetes) {
    return {"kubernetes://locks"};
  }
  if (sim_.scenario.cas == CasFlavor::s3) {
    return {kSimulatedBucket};
  }
  return {"postgresql://app@db/app?max_timeout=" +
          std::to_string(max_timeout_of(sim_.scenario).count()) + "ms"};
}

void CasWorld::plan_server_faults() {
  const Scenario& scenario = sim_.scenario;
  repeat(scenario.machine_crash_every, [this] { server_.begin_outage(); });
  repeat(scenario.hang_every, [this] { server_.hang(); });
  repeat(scenario.reset_every, [this] { server_.disconnect_listeners(); });
  repeat(scenario.remove_every, [this] { delete_lock(); });
  repeat(scenario.failover_every, [this] { fail_over(); });
  repeat(scenario.dump_every, [this] { server_.restore_dump(); });
  repeat(scenario.restore_every, [this] { restore(); });
  plan_root_changes();
  plan_upgrade();
  if (has_lowered_wait_ || (scenario.switchovers && happens(sim_.random, 500'000))) {
    server_.delay_standbys();
    repeat(2 * scenario.failover_every, [this] { server_.delay_standbys(); });
  }
  // The steps that create or prune a key take only milliseconds, so some faults are aimed at them.
  server_.after_write = [this, &scenario] {
    if (scenario.remove_every.count() != 0 && sim_.fault(scenario.loss_after_write)) {
      sim_.after(between(sim_.random, {}, 4 * scenario.delay_max), [this] { delete_lock(); });
    }
    if (scenario.failover_every.count() != 0 && sim_.fault(scenario.loss_after_write / 4)) {
      sim_.after(between(sim_.random, {}, 4 * scenario.delay_max), [this] { server_.fail_over(); });
    }
    // A witness is most likely to be wrong just after the spans in use have risen.
    const auto root = scenario.switchovers ? parse_root(server_.read(std::string(kCasRootKey)).text)
                                           : std::nullopt;
    if (root && root->spans &&
        std::exchange(spans_in_use_, root->spans->longest) < root->spans->longest &&
        sim_.fault(600'000)) {
      fail_over_within(4 * scenario.lease);
    }
  };
}

void CasWorld::plan_root_changes() {
  const Scenario& scenario = sim_.scenario;
  if (!scenario.loses_records() || sim_.plant != Plant::none) {
    return;
  }
  // These changes also let the standbys catch up, so they would make most failovers harmless.
  if (scenario.switchovers && happens(sim_.random, 850'000)) {
    return;
  }
  if (happens(sim_.random, 400'000)) {
    repeat(6 * scenario.lease, [this] {
      server_.change_root([this](const CasRoot& root) {
        return with_epoch(root, Epoch{root.epoch.value + 1 + sim_.random.below(2048)});
      });
    });
  }
  if (happens(sim_.random, 500'000)) {
    repeat(scenario.failover_every / 2, [this] {
      server_.change_root([this](CasRoot root) {
        root.lossless = happens(sim_.random, 800'000);
        return root;
      });
    });
  }
}

// In some runs, version 0.8.0 has begun to upgrade the table, and was killed after its decision.
void CasWorld::plan_upgrade() {
  if (!sim_.scenario.upgrades || happens(sim_.random, 700'000)) {
    return;
  }
  sim_.after(between(sim_.random, {}, sim_.scenario.faulty / 2), [this] {
    server_.change_root([](CasRoot root) {
      root.upgrade = root.spans ? root.upgrade : std::string(kUpgradeDecided);
      return root;
    });
  });
}

void CasWorld::delete_lock() {
  const std::size_t lock = sim_.random.below(sim_.scenario.locks);
  server_.delete_lock(kLockName + (lock == 0 ? "" : std::to_string(lock)));
}

// The manual requires that clients are stopped during a restore, but their work may continue. If
// nothing was restored, the command must be harmless even while they are running.
void CasWorld::restore() {
  if (happens(sim_.random, 500'000)) {
    // A process with a cached root may find lower tokens than its host has seen since.
    sim_.findings.ignore("set-back");
    server_.declare_restored();
    return;
  }
  for (const auto& user : users_) {
    user->kill();
  }
  for (const auto& host : sim_.hosts) {
    host->end_processes();  // A user's earlier process may still be withdrawing its request.
  }
  server_.restore_backup();
}

// Each lock may have a stand-in, and a set waits for one after the other.
Nanoseconds CasWorld::progress_bound() const {
  const Scenario& scenario = sim_.scenario;
  const std::size_t stand_ins = scenario.loses_records() ? scenario.locks : 0;
  const bool may_announce = scenario.switchovers;
  return World::progress_bound() + max_timeout_of(scenario) * static_cast<std::int64_t>(stand_ins) +
         kAnnouncementTime * (may_announce ? 1 : 0);
}

}  // namespace dexlock::sim
