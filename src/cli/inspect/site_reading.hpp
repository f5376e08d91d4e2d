// One reading of the lock servers, their locks, jobs and failover packages. Every report presents
// such a reading and judges nothing itself, so the reports agree.
//
// Threads: as Inspector.
#pragma once

#include <chrono>
#include <functional>
#include <set>

#include "cli/jobs/job_state.hpp"
#include "client/admin/job_inspector.hpp"
#include "client/api/availability_verdict.hpp"
#include "failover/cluster_view.hpp"

namespace dexlock {

struct SiteReading {
  WallTime at{};
  LocksStatus locks{};
  ServersStatus servers{};    // Unlike those in `locks`, these may have passed a write test.
  bool is_read_only = false;  // `tests_writing` has found that this client may not write.
  StoreFacts store{};
  std::vector<LockOnServer> copies{};  // A reading of one lock has each server's copy.
  std::string doubt{};  // This says why the locks may be outdated, if no majority returned them.
  JobStates jobs{};
  PackageViews packages{};
  // A holder of each of these locks has neither sent a heartbeat nor been seen to lapse.
  std::set<std::string> undecided{};

  [[nodiscard]] bool has_majority() const { return doubt.empty() && servers.has_majority(); }
  // Returns one line that says whether the site has a majority.
  [[nodiscard]] std::string verdict() const;
  // Returns the servers' errors, with " | " before each.
  [[nodiscard]] std::string errors() const;
  // Returns a lock without a record if the reading has none of this name.
  [[nodiscard]] LockStatus lock(const std::string& name) const;
};

struct SiteQuery {
  std::string pattern = "*";
  bool is_name = false;        // The pattern is the name of one lock, which is read directly.
  bool tests_servers = false;  // This adds the ping and the write test of `dex-lock status`.
  bool tests_writing = false;  // This adds a write test that accepts a client that may only read.
  bool is_report = true;       // Other callers act on the reading, so it ignores wall clocks.
  VerdictOptions verdicts{};
  // The reading is repeated while this returns true, for `watch_time` but not beyond `watch_until`.
  std::function<bool(const SiteReading&)> awaits_heartbeat{};
  std::chrono::milliseconds watch_time{};
  std::chrono::steady_clock::time_point watch_until = std::chrono::steady_clock::time_point::max();
};

// Fails only for an invalid name or pattern.
[[nodiscard]] Result<SiteReading> read_site(JobInspector& inspector, const SiteQuery& query);

// Sets `undecided` and the supervisors' heartbeats. It is the last step of each reading.
void note_heartbeats(SiteReading& site);

// Returns the verdict for people, which does not blame the network for a refused login.
[[nodiscard]] std::string shown_verdict(const ServersStatus& servers, const StoreFacts& store);

}  // namespace dexlock
