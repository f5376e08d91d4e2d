// Writes the Prometheus metrics about the outcomes of jobs and about reservations.
//
// Invariants:  only scheduled jobs can exceed the limit on the series, and lock names are the
//              only labels.
// Threads:     pure functions.
#pragma once

#include <cstddef>
#include <vector>

#include "cli/jobs/job_state.hpp"
#include "cli/text/shown_text.hpp"
#include "server/metrics_writer.hpp"

namespace dexlock {

inline constexpr std::size_t kJobsExportedMax = 1000;
inline constexpr std::size_t kReservedLocksExportedMax = 500;

using LockRefs = std::vector<const LockStatus*>;

template <class Value>
void write_lock_gauge(MetricsWriter& out, std::string_view name, std::string_view help,
                      const LockRefs& locks, Value value) {
  out.begin(name, MetricKind::gauge, help);
  for (const LockStatus* lock : locks) {
    out.sample("", metric_labels({{"lock", shown_text(lock->name, true)}}), value(lock));
  }
}

// Puts the locks first that most deserve a series.
void sort_by_rank(LockRefs& locks, const JobStates& states);

void write_job_metrics(MetricsWriter& out, const std::vector<LockStatus>& locks,
                       const JobStates& states);
void write_reservation_metrics(MetricsWriter& out, const std::vector<LockStatus>& locks);

}  // namespace dexlock
