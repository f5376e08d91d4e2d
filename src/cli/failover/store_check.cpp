#include "cli/failover/store_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "client/api/server_condition.hpp"
#include "failover/control_change.hpp"
#include "os/duration_text.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

void check_store_access(const SiteReading& survey, PackageFindings& findings) {
  const LocksStatus& packages = survey.locks;
  if (survey.store.denies_listing) {
    findings.problems.push_back(
        "the package cannot start on this host, because its supervisor may not list the locks" +
        server_errors(packages.servers, packages.troubles) +
        " | give this host access to all locks");
  } else if (survey.store.rejects_client) {
    findings.problems.push_back(
        "the package cannot start on this host, because the lock servers reject it" +
        server_errors(packages.servers));
  } else if (survey.doubt.empty() && !survey.servers.has_majority() &&
             survey.servers.reachable() >= packages.servers.reachable()) {
    findings.problems.push_back(
        "the package cannot start on this host, because a test write to the lock servers failed" +
        server_errors(survey.servers));
  }
}

void check_store_delay(const PackageSettings& settings, const ServersStatus& servers,
                       PackageFindings& findings) {
  std::vector<std::chrono::nanoseconds> delays;
  for (const ServerStatus& server : servers.servers) {
    if (server.answer) {
      delays.push_back(*server.answer);
    }
  }
  if (servers.majority == 0 || delays.size() < servers.majority) {
    return;
  }
  std::ranges::sort(delays);
  const auto delay = std::chrono::ceil<milliseconds>(delays[servers.majority - 1]);
  if (delay <= renewal_period({.lease = settings.timeout})) {
    return;
  }
  // The grant and the first renewal must both arrive before the guard stops the package.
  const bool is_hopeless = 2 * delay >= stop_ladder({.lease = settings.timeout}).signal_at;
  constexpr int kRepliesPerTimeout = 10;
  (is_hopeless ? findings.problems : findings.notes)
      .push_back(fmt::format(
          "the package {} its lock, because the lock servers take {} to reply and its timeout is "
          "{}; set timeout to at least {}",
          is_hopeless ? "cannot keep" : "can easily lose", duration_text(delay),
          duration_text(settings.timeout),
          std::chrono::ceil<std::chrono::seconds>(kRepliesPerTimeout * delay).count()));
}

std::string database_failover_note(const PackageSettings& settings, const StoreFacts& facts,
                                   milliseconds wait) {
  if (facts.is_failover_lossless) {
    return "database failovers are declared lossless, so the package keeps running if its host "
           "reaches the new primary within the timeout";
  }
  const std::string text =
      "the package keeps running in a database failover if its host reaches the new primary within "
      "the timeout; otherwise, it is down for up to " +
      duration_text(wait);
  const auto needed = std::chrono::ceil<std::chrono::seconds>(
      std::max(settings.timeout + settings.stop_timeout, kControlTimeout));
  if (needed >= wait) {
    return text + "; a lower max_timeout would be too short for the package's locks";
  }
  return fmt::format(
      "{0}; to shorten that, set max_timeout={1}s in the URL on all clients, unless another lock "
      "needs more, and run dex-lock database --failover-wait {1}s",
      text, needed.count());
}

void check_package_locks(const std::string& package, const std::vector<LockStatus>& locks,
                         PackageFindings& findings) {
  const auto lock = std::ranges::find(locks, lock_of(package), &LockStatus::name);
  if (lock != locks.end()) {
    for (LockObstacle& obstacle : lock_obstacles(*lock)) {
      (obstacle.is_temporary ? findings.notes : findings.problems)
          .push_back(std::move(obstacle.text));
    }
  }
  if (std::string why = why_control_is_unknown(locks, package);
      !why.empty() && (lock == locks.end() || lock->closed.empty())) {
    findings.problems.push_back(std::move(why));
  }
}

}  // namespace

PackageFindings check_store(const PackageSettings& settings, const SiteReading& survey) {
  PackageFindings findings;
  if (const std::string why = why_lease_is_too_long(settings.timeout + settings.stop_timeout);
      !why.empty()) {
    findings.problems.push_back("the package can never start, because its lease is too long | " +
                                why);
  }
  check_store_access(survey, findings);
  if (!survey.doubt.empty()) {
    return findings;
  }
  check_store_delay(settings, survey.servers, findings);
  check_package_locks(settings.name, survey.locks.locks, findings);
  const std::vector<std::string>& warnings = survey.locks.servers.problems;
  findings.notes.insert(findings.notes.end(), warnings.begin(), warnings.end());
  if (const auto wait = survey.store.failover_wait) {
    findings.notes.push_back(database_failover_note(settings, survey.store, *wait));
  }
  return findings;
}

}  // namespace dexlock
