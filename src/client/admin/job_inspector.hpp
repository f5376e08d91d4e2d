// An Inspector that also collects what reports need.
//
// Threads: as Inspector.
#pragma once

#include <chrono>
#include <memory>
#include <optional>

#include "client/admin/lock_facts.hpp"
#include "dexlock/inspection.hpp"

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
  [[nodiscard]] virtual const JobFactsByName& jobs() const = 0;

  // Returns what the connections and the latest call of locks() show about the servers.
  [[nodiscard]] virtual StoreFacts store_facts() const = 0;

  // Takes the vote from each of `servers` that cannot write. Returns false if this client may only
  // read, which is no fault of a server. Call it after the reading that has returned `servers`.
  [[nodiscard]] virtual bool test_writing(ServersStatus& servers) = 0;

  // Returns a line for each server that has returned after a recovery, and retires those in this
  // host's own list. Call it after a reading, which finds the group.
  [[nodiscard]] virtual std::vector<std::string> check_lost_servers() = 0;

  // Returns a line if the store has used half of its room for lock names, or if that is unknown.
  // Call it after a reading.
  [[nodiscard]] virtual std::optional<std::string> check_room() = 0;

  // Waits for the logins that a live reading does not wait for, so that the first one is true.
  virtual void await_connections() = 0;

  // Makes later readings ask the servers about the silence of all holders, and not only of
  // scheduled jobs. Their answers use wall clocks, so never call this for a decision.
  virtual void use_server_clocks() = 0;

  // Sets InspectorOptions::majority_is_enough for later readings.
  virtual void skip_slow_servers(bool skips) = 0;

  [[nodiscard]] JobFacts facts_of(const std::string& name) const {
    const auto found = jobs().find(name);
    return found == jobs().end() ? JobFacts() : found->second;
  }
};

}  // namespace dexlock
