// Renews the leases of one cluster, each once a period. Those that are due within the same eighth
// of their period form a cohort: they share a timer, and go in the order of their names, in which
// servers find them soonest.
//
// Invariants:  a large cohort goes in bursts, each when a majority has answered the one before. A
//              burst takes a sixteenth of what may wait for a server.
// Threads:     the event loop's.
#pragma once

#include <boost/intrusive/set_hook.hpp>
#include <map>
#include <memory>
#include <utility>

#include "client/engine/cluster.hpp"
#include "client/engine/lock_driver.hpp"

namespace dexlock {

class RenewalSchedule {
  class Cohort;

 public:
  // The place of one lease. It is renewed until leave(), which must come before its driver or the
  // schedule ends.
  class Entry : public boost::intrusive::set_base_hook<> {
   public:
    Entry() = default;
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;
    ~Entry() { leave(); }
    void leave();
    // Adds one renewal of the whole cohort, no sooner than `pause` after its previous one.
    void renew_early(Nanoseconds pause);

   private:
    friend class Cohort;
    LockDriver* driver_ = nullptr;
    Cohort* cohort_ = nullptr;
  };

  explicit RenewalSchedule(Cluster& cluster) : runtime_(cluster.runtime()), cluster_(cluster) {}

  // The first renewal comes within `first`, or within an eighth of the period if that is longer.
  // Requires: `first` is at most `period`; the driver saves nothing.
  void enter(Entry& entry, LockDriver& driver, Nanoseconds period, Nanoseconds first);

 private:
  using PeriodAndPhase = std::pair<Nanoseconds, Nanoseconds>;

  Runtime& runtime_;
  Cluster& cluster_;
  std::map<PeriodAndPhase, std::shared_ptr<Cohort>> cohorts_;  // none is empty
};

}  // namespace dexlock
