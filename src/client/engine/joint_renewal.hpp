// Renews many locks by one request to each server. A lock that needs whole answers gets a
// heartbeat of its own.
//
// Invariants:  a lease counts from an instant before its heartbeat left.
// Threads:     the event loop's.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/engine/cluster.hpp"
#include "client/engine/lock_driver.hpp"

namespace dexlock {

class JointRenewal {
 public:
  // Requires: cluster.takes_many_beats().
  explicit JointRenewal(Cluster& cluster) : cluster_(cluster) {}

  // The driver may tell events from here, and may end at any time. Requires: it saves nothing.
  void add(LockDriver& driver);
  // What has not left yet.
  void send();

 private:
  struct Member {
    LockDriver* driver;
    std::shared_ptr<const bool> alive;
    AttemptId attempt;
  };
  using Members = std::vector<Member>;

  static void on_noted(const Runtime& runtime, const Members& members, std::size_t server,
                       const BeatsNoted& noted);
  static void on_fault(const Members& members, std::size_t server, const Reply& fault);

  Cluster& cluster_;
  Instant start_;
  std::string list_;
  Members members_;
};

}  // namespace dexlock
