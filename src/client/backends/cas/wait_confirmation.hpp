// Confirms that the standbys have a raised wait after a failover, and then stores it as the safe
// wait. docs/internals/cas.md explains why that is safe.
//
// Threads: the event loop's. It must not be destroyed before the store.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/cas/cas_catalog.hpp"
#include "client/backends/cas/rules/safe_wait.hpp"

namespace dexlock {

class WaitConfirmation {
 public:
  using Done = CasStore::Handler<void>;

  WaitConfirmation(Runtime& runtime, CasStore& store, CasCatalog& catalog);

  // Starts a confirmation, or joins the running one. It waits for the standbys for two seconds.
  // After a success, the catalog reads the root again. `done` may be empty.
  void confirm(Done done);
  // This also records the number of standbys if the wait is safe already. The operator has checked
  // that the standbys which this user cannot see have the wait `checked`.
  void confirm_for_operator(std::chrono::milliseconds checked, Done done);

  // Returns true if a confirmation failed a moment ago, so that waiting for another is of no use.
  [[nodiscard]] bool has_just_failed() const;
  // Returns the error for a lease that is longer than the safe wait.
  [[nodiscard]] Error refusal() const;

 private:
  struct Snapshot {
    CasRead seen;
    CasRoot root;
    SafeWait safe;
  };

  void poll();
  void on_survey(const Snapshot& snapshot, const CasStore::StandbySurvey& survey);
  void store(const CasRead& seen, const std::string& version, const SafeWait& safe,
             std::optional<SafeWait> next);
  void finish(const Result<void>& result);

  Runtime& runtime_;
  CasStore& store_;
  CasCatalog& catalog_;
  std::vector<Done> waiting_;
  bool is_running_ = false;
  std::optional<std::chrono::milliseconds> checked_by_operator_;
  SteadyTime began_;
  std::chrono::milliseconds pause_{};
  // The position is kept while the snapshot is unchanged, so that a standby with a constant lag
  // reaches it eventually.
  std::string surveyed_versions_;
  std::string position_;
  std::optional<Error> failure_;
  SteadyTime failed_at_;
  Timer next_poll_;
};

}  // namespace dexlock
