// An Inspector that also collects what reports about jobs need. These facts are not members of
// LockStatus, so that programs which were linked with an earlier version keep working.
//
// Threads: as Inspector.
#pragma once

#include <chrono>
#include <memory>
#include <optional>

#include "dexlock/inspection.hpp"
#include "protocol/record/job_schedule.hpp"

namespace dexlock {

struct StoreFacts {
  // So many servers reject this client's configuration or credentials that it has no majority.
  bool rejects_client = false;
  bool denies_listing = false;  // The same is true of its permission to list the locks.
  // A failover of the database blocks all locks for this long, unless it is declared lossless.
  std::optional<std::chrono::milliseconds> failover_wait = {};
  bool is_failover_lossless = false;
};

class JobInspector : public Inspector {
 public:
  // This works like Inspector::open(). With `limits_grow`, the patience applies to fast servers.
  [[nodiscard]] static Result<std::unique_ptr<JobInspector>> open(
      const InspectorOptions& options, const std::optional<KeeperUse>& keeper = std::nullopt,
      bool limits_grow = false);

  // Returns the facts from the latest reading of each lock. locks() drops all earlier readings.
  [[nodiscard]] virtual const JobFactsByLock& job_facts() const = 0;

  // Returns what the connections and the latest call of locks() show about the servers.
  [[nodiscard]] virtual StoreFacts store_facts() const = 0;

  // Returns a line for each server that has returned after a recovery, and retires those in this
  // host's own list. Call it after a reading, which finds the group.
  [[nodiscard]] virtual std::vector<std::string> check_lost_servers() = 0;

  // Returns a line if the store has used half of its room for lock names, or if that is unknown.
  // Call it after a reading.
  [[nodiscard]] virtual std::optional<std::string> check_room() = 0;

  // Waits for the logins that a live reading does not wait for, so that the first one is true.
  virtual void await_connections() = 0;

  // Makes later readings treat failover packages like scheduled jobs, whose holder counts as lapsed
  // if the servers report a long silence. That relies on wall clocks, so use it only for alerts.
  virtual void detect_silent_packages() = 0;

  [[nodiscard]] JobFacts facts_of(const std::string& name) const {
    const auto found = job_facts().find(name);
    return found == job_facts().end() ? JobFacts() : found->second;
  }
};

}  // namespace dexlock
