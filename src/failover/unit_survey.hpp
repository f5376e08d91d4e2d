// Queries systemd until the units of a package can be reviewed. It never blocks.
//
// Threads: one.
#pragma once

#include <chrono>
#include <optional>
#include <vector>

#include "failover/children.hpp"
#include "failover/job.hpp"
#include "failover/package_settings.hpp"
#include "failover/package_tree.hpp"
#include "failover/unit_facts.hpp"
#include "failover/unit_review.hpp"

namespace dexlock {

class UnitSurvey {
 public:
  UnitSurvey(const PackageSettings& settings, Children& children);

  // Returns the review once it is finished.
  [[nodiscard]] std::optional<UnitReview> go_on();

  // When to call go_on() again at the latest, and the descriptors to watch until then.
  [[nodiscard]] std::optional<std::chrono::nanoseconds> next_time() const;
  [[nodiscard]] std::vector<int> fds() const;

 private:
  void step();

  std::vector<Resource> resources_;
  std::chrono::nanoseconds limit_;  // for each query
  Children& children_;
  PackageTree tree_;
  UnitFacts facts_;
  std::optional<Job> query_;
  std::optional<UnitReview> review_;
};

}  // namespace dexlock
