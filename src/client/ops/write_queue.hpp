// The changes that a holder makes to the record of its lock, such as storing a value.
//
// Invariants:  changes run one at a time, in the order of the calls;
//              a change stays at the front of the queue until its outcome has been reported.
// Threads:     the event loop's.
#pragma once

#include <list>

#include "client/engine/quorum_status.hpp"
#include "client/ops/lock_request.hpp"
#include "client/ops/pending_outcome.hpp"

namespace dexlock {

class WriteQueue {
 public:
  using Send = std::function<void(LockDriver&)>;

  explicit WriteQueue(const LockRequest& request) : request_(request) {}

  // `send` is called when it is this change's turn. `limit` counts from then.
  void add(Send send, TimeLimit limit, Completion<void> done) {
    writes_.push_back({std::move(send), limit, std::move(done)});
    if (writes_.size() == 1) {
      start_next();
    }
  }

  // The session has stored the current change, or has found that it never can.
  void on_answer(bool stored) {
    settle(stored ? Result<void>()
                  : fail(Errc::bad_argument,
                         "the value was not stored: either it is too large for this lock, or a "
                         "newer version of dex-lock has written to this lock; try a shorter value, "
                         "or upgrade dex-lock"));
  }

  // The lease has ended. The changes behind the current one fail without being sent.
  // `problems` has the lines that describe the servers.
  void abandon(const std::string& problems = {}) {
    if (current_) {
      settle(fail(Errc::outcome_unknown,
                  "the lease ended before a majority of the lock servers confirmed the value; the "
                  "value may or may not have been stored" +
                      problems));
    }
  }

 private:
  struct Write {
    Send send;
    TimeLimit limit;
    Completion<void> done;
  };

  void start_next() {
    current_ = std::make_unique<PendingOutcome>(
        request_.runtime, [this, kept = request_.keeper.lock()](Result<void> outcome) {
          const Completion<void> done = std::move(writes_.front().done);
          writes_.pop_front();
          if (!writes_.empty()) {
            start_next();
          }
          done(std::move(outcome));
        });
    const bool is_closed = request_.phase == RequestPhase::closed;
    if (const std::string why = is_closed ? "released" : request_.facts->loss(); !why.empty()) {
      settle(fail(Errc::lease_lost, "the lock is not held: " + why));
    } else if (!request_.has_driver() || !request_.session().lease_deadline()) {
      settle(fail(Errc::lease_lost, "the lock is no longer held"));
    } else {
      current_->expire_at(request_.deadline_for(writes_.front().limit), [this] {
        return Error{Errc::outcome_unknown,
                     "the value was not acknowledged by a majority of the lock servers in time; it "
                     "may have been stored, or may still be stored later" +
                         server_problem_lines(request_.cluster, request_.name(), {})};
      });
      writes_.front().send(*request_.driver);
    }
  }

  void settle(Result<void> outcome) {
    if (current_) {
      current_->settle(std::move(outcome));
    }
  }

  const LockRequest& request_;
  std::list<Write> writes_;
  std::unique_ptr<PendingOutcome> current_;
};

}  // namespace dexlock
