#include "cli/inspect/site_reading.hpp"

#include <algorithm>
#include <utility>

#include "base/server_message.hpp"
#include "base/try.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kHeartbeatPollInterval{250};
// The servers rest this many times as long as a repeated reading took, and longer as time passes.
constexpr int kRestPerReading = 3;
// A supervisor sends a heartbeat each second. It counts as confirmed while the latest one is
// younger than this, by this machine's clock or by repeated readings.
constexpr std::chrono::seconds kLocalBeatFresh{2};
constexpr std::chrono::seconds kSeenBeatFresh{5};

std::string why_unconfirmed(const SiteReading& site) {
  const LocksStatus& listing = site.locks;
  if (site.store.denies_listing) {
    return "this client is not permitted to list the locks";
  }
  // Servers that have shown some locks are not down, even if they cannot read the others.
  if (listing.servers.reachable() >= listing.servers.majority && !listing.locks.empty() &&
      !listing.troubles.empty()) {
    return "the list is incomplete, because some locks cannot be read";
  }
  return shown_verdict(listing.servers, site.store);
}

Result<SiteReading> read_site_once(JobInspector& inspector, const SiteQuery& query) {
  SiteReading site;
  if (query.is_name) {
    TRY_ASSIGN(auto one, inspector.lock(query.pattern));
    site.store = inspector.store_facts();
    if (!is_confirmed(one)) {
      site.doubt = one.servers.has_majority() ? "too few of them have returned the lock"
                                              : shown_verdict(one.servers, site.store);
    }
    site.locks = {.servers = std::move(one.servers), .locks = {std::move(one.lock)}};
    site.copies = std::move(one.on_server);
  } else {
    TRY_ASSIGN(site.locks, inspector.locks(query.pattern));
    site.store = inspector.store_facts();
    site.doubt = site.locks.servers.has_majority() ? "" : why_unconfirmed(site);
    site.packages = package_views(site.locks.locks, site.locks.servers.problems);
  }
  site.at = wall_time();
  site.jobs = JobStates(site.locks.locks, inspector.jobs(), site.at, query.verdicts);
  note_heartbeats(site);
  return site;
}

}  // namespace

void note_heartbeats(SiteReading& site) {
  std::map<std::string, HostView*> supervisors;
  for (auto& [name, package] : site.packages) {
    for (HostView& host : package.hosts) {
      supervisors[report_of(name, host.name)] = &host;
    }
  }
  for (const LockStatus& lock : site.locks.locks) {
    for (const HolderStatus& holder : lock.holders) {
      if (!holder.has_renewed && (!holder.lapsed || holder.is_presumed_dead) &&
          !has_stored_outcome(holder, lock)) {
        site.undecided.insert(lock.name);
      }
      if (const auto found = supervisors.find(lock.name); found != supervisors.end()) {
        HostView& host = *found->second;
        host.silent = std::max(holder.silent_for, holder.unchanged).value_or(host.silent);
        host.confirmed =
            host.alive && (holder.heartbeat_age.value_or(kLocalBeatFresh) < kLocalBeatFresh ||
                           (holder.has_renewed && host.silent < kSeenBeatFresh));
      }
    }
  }
}

std::string shown_verdict(const ServersStatus& servers, const StoreFacts& store) {
  return servers.usable && store.rejects_client ? std::string(kRejectedClientVerdict)
                                                : servers.verdict();
}

std::string SiteReading::verdict() const {
  return servers.has_majority() && !doubt.empty() ? doubt : shown_verdict(servers, store);
}

std::string SiteReading::errors() const {
  std::vector<std::string> more(locks.troubles.begin(),
                                locks.troubles.begin() + (locks.troubles.empty() ? 0 : 1));
  for (const LockOnServer& copy : copies) {
    more.push_back(copy.trouble);
  }
  return server_errors(locks.servers, more);
}

LockStatus SiteReading::lock(const std::string& name) const {
  const auto found = std::ranges::find(locks.locks, name, &LockStatus::name);
  return found == locks.locks.end() ? LockStatus{.name = name} : *found;
}

Result<SiteReading> read_site(JobInspector& inspector, const SiteQuery& query) {
  using std::chrono::steady_clock;
  if (query.is_report) {
    inspector.use_server_clocks();
  }
  const auto tested = query.tests_servers ? std::optional(inspector.servers()) : std::nullopt;
  TRY_ASSIGN(SiteReading site, read_site_once(inspector, query));
  site.servers = tested.value_or(site.locks.servers);
  site.is_read_only =
      query.tests_writing && site.doubt.empty() && !inspector.test_writing(site.servers);
  const auto start = steady_clock::now();
  const auto deadline = std::min(start + query.watch_time, query.watch_until);
  steady_clock::duration took{};
  while (site.doubt.empty() && steady_clock::now() + took < deadline &&
         query.awaits_heartbeat(site)) {
    inspector.skip_slow_servers(true);
    const auto rest =
        std::max<steady_clock::duration>({kHeartbeatPollInterval, kRestPerReading * took,
                                          (steady_clock::now() - start) / kRestPerReading});
    inspector.wait(std::chrono::ceil<std::chrono::milliseconds>(
        std::min(rest, deadline - took - steady_clock::now())));
    const auto begun = steady_clock::now();
    TRY_ASSIGN(SiteReading later, read_site_once(inspector, query));
    took = steady_clock::now() - begun;
    // Waiting for each new holder too could take all of the time on a busy site.
    std::erase_if(later.undecided,
                  [&](const auto& name) { return !site.undecided.contains(name); });
    later.servers = later.doubt.empty() ? site.servers : later.locks.servers;
    later.is_read_only = site.is_read_only;
    site = std::move(later);
  }
  return site;
}

}  // namespace dexlock
