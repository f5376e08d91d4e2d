// Renews a granted lease, and keeps its holder informed: the deadline and the problems of the
// servers go to LeaseFacts, and the requests of other clients go to on_wanted.
// After half of the lease has passed without a renewal, it hurries the connections, and repeats a
// failed renewal without waiting for the next period.
//
// Threads: the event loop's.
#pragma once

#include "client/ops/lock_request.hpp"

namespace dexlock {

class LeaseRenewal {
 public:
  explicit LeaseRenewal(const LockRequest& request) : request_(request) {}

  // Returns false if the grant leaves too little time, so that the lease must be renewed first.
  [[nodiscard]] bool can_begin_with(const Granted& granted) const;
  void begin();             // Publishes the previous holder and the first deadline.
  void publish_deadline();  // Call this after each renewal.
  void schedule_renewal();
  void on_failed();  // A renewal has found no majority.
  void on_servers_changed() { repeat_failed({}); }
  void stop() { place_.leave(); }  // Ends the renewals, but keeps publishing problems.
  // Closes this object, and returns the reason for the loss with what the servers have reported.
  [[nodiscard]] std::string on_lost(const Lost& lost);
  void close();

  // A request that arrives before the lease has begun is kept until report_wanted().
  void on_wanted(Wanted wanted);
  void report_wanted();

 private:
  void on_overdue();
  void publish_problems();
  void repeat_failed(Nanoseconds pause);
  [[nodiscard]] Nanoseconds time_to_stop() const;

  const LockRequest& request_;
  RenewalSchedule::Entry place_;
  Timer overdue_{request_.runtime, [this] { on_overdue(); }};
  bool is_overdue_ = false;
  bool has_failed_ = false;
  std::vector<Wanted> unreported_;
};

}  // namespace dexlock
