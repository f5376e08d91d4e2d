// release-lock, and init-lock, which begins with a release.
#include <utility>

#include "client/engine/lock_driver.hpp"
#include "client/ops/assumed_delay.hpp"
#include "client/ops/lock_operation.hpp"
#include "client/ops/owner_operations.hpp"
#include "client/ops/record_description.hpp"
#include "client/ops/standby_status.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kInitLimit{20'000};
constexpr milliseconds kHolderLookupLimit{2'000};
constexpr milliseconds kLeaveQueueLimit{200};
constexpr milliseconds kLeaveQueuePoll{1};

class OwnerRelease : public LockOperation {
 public:
  OwnerRelease(Engine& engine, OwnedLock& lock, Remarks& remarks, Completion<void> done)
      : LockOperation(engine, lock.name),
        lock_(lock),
        remarks_(remarks),
        done_(std::move(done)),
        poll_(engine.runtime(), [this] { poll_slow_servers(); }) {
    lock_.load(runtime());
  }

 protected:
  // Releases what the owner holds or may hold, until a majority has confirmed it. A longer `lease`
  // allows more time for slow servers, and a handshake needs the time of several replies.
  void release(milliseconds limit, Nanoseconds lease, Completion<void> released) {
    StandbyStatus(cluster(), lock_.state).clear();
    const bool may_hold = lock_.saved.token.value != 0 || lock_.saved.maybe_listed;
    // The owner stops believing in its lease first, whatever happens afterwards.
    const auto saved = may_hold ? lock_.state.save(given_up(lock_.saved)) : Result<void>();
    if (!may_hold || !saved) {
      later([saved, released = std::move(released)] { released(saved); });
      return;
    }
    run_step({.limit = TimeLimit::at_least(limit),
              .begin = [this] { send_release(); },
              .on_event = [this](const Event& event) { on_event(event); },
              .on_change = [this] { note_refusal(); },
              .silence = tolerated_silence(lease),
              .awaits_slow_servers = std::min<Nanoseconds>(lease / 2, kSlowLoginLimit)},
             [this, released = std::move(released)](bool confirmed) {
               remember_seen();  // This drops the owner's observation of its own hold.
               if (!confirmed || error()) {
                 released(std::unexpected(refusal_ && !error() ? *refusal_ : failure()));
               } else if (lock_.saved.place) {
                 // A ticket that is left on one server could be handed the lock.
                 run_step({.limit = kLeaveQueueLimit, .begin = [this] { poll_slow_servers(); }},
                          [this, released](bool) {
                            poll_.cancel();
                            released({});
                          });
               } else {
                 released({});
               }
             });
    if (limit >= kShortestCall) {
      hurry_within(limit);
    }
  }

  OwnedLock& lock_;
  Remarks& remarks_;
  Completion<void> done_;

 private:
  void send_release() {
    if (lock_.saved.group != cluster().group()->id) {
      end_step();  // If the lock is held at all, it is held in another group.
      return;
    }
    LockDriver& started = drive(Claim{.client = lock_.saved.client},
                                Terms{.lease = milliseconds(1)}, {}, lock_.who, lock_.state);
    started.resume(lock_.saved);
    started.release();
  }

  void on_event(const Event& event) {
    if (std::holds_alternative<Released>(event)) {
      end_step();
    } else if (std::holds_alternative<Closed>(event)) {
      fail_step(Error{Errc::bad_config,
                      "this lock was last written by a newer version of dex-lock; upgrade dex-lock "
                      "on this host"});
    }
  }

  // A refused login is repeated, and a last attempt that times out would hide the refusal.
  void note_refusal() {
    if (!is_hopeless()) {
      refusal_.reset();
    } else if (Error why = failure(); must_correct(why.code)) {
      refusal_ = std::move(why);
    }
  }

  void poll_slow_servers() {
    if (cluster().load().awaits_answers()) {
      poll_.set_after(kLeaveQueuePoll);
    } else {
      end_step();
    }
  }

  Timer poll_;
  std::optional<Error> refusal_;
};

class ReleaseLock final : public OwnerRelease {
 public:
  using OwnerRelease::OwnerRelease;

  void start() {
    if (!lock_.state.is_known()) {
      report_holder();
      return;
    }
    const Nanoseconds lease = lock_.is_held_at(now()) ? lock_.saved.lease : Nanoseconds();
    const AssumedDelay delay(cluster(), lock_);
    cluster().servers().set_purpose({ConnectionPurpose::Kind::hold, lock_.saved.group});
    cluster().servers().expect_lease(name(), lease);
    release(kShortestCall, lease, [this, delay](const Result<void>& released) {
      if (released) {
        lock_.state.forget(runtime().new_client_id());
      } else {
        delay.note_no_answer(OneShotOptions().timeout);
      }
      complete(done_, released);
    });
  }

 private:
  // A caller that releases another owner's lock would otherwise assume that the lock is free. The
  // result does not depend on whether the servers respond.
  void report_holder() {
    run_step({.limit = kHolderLookupLimit,
              .begin = [this] { drive_as_bystander(false).view(); },
              .on_event = [this](const Event&) { end_step(); },
              .ends_if_hopeless = true},
             [this](bool viewed) {
               const Record record = viewed ? newest_record(driver()->session()) : Record();
               if (!record.is_free()) {
                 remarks_.warnings.push_back(why_nothing_released(record));
               }
               complete(done_, {});
             });
  }

  // The state of a named owner belongs to one user, host and boot.
  [[nodiscard]] std::string why_nothing_released(const Record& record) const {
    const std::string text = "nothing released: " + lock_.owner.shown + " does not hold this lock";
    if (!lock_.owner.is_named) {
      return text + ". It is " + held_text(record) + ". " + kNameTheOwner;
    }
    return text + " on this host in this boot. It is " + held_text(record) +
           " | release-lock cannot end a hold of another owner, or from another host or boot; wait "
           "until it expires, or make sure that its job has stopped and run dex-lock break " +
           name() + " | to keep a lock across hosts and reboots, use dex-lock reserve";
  }
};

class InitLock final : public OwnerRelease {
 public:
  using OwnerRelease::OwnerRelease;

  void start() {
    if (lock_.is_left_alone) {
      check_servers();
      return;
    }
    release(kTidyLimit, {}, [this](const Result<void>&) {
      drop_driver();
      lock_.state.forget(runtime().new_client_id());
      check_servers();
    });
  }

 private:
  // This step also waits until the group has been saved.
  void check_servers() {
    const auto on_change = [this] {
      if (cluster().discovery().settled() && (is_saved_ || !cluster().group())) {
        end_step();
      }
    };
    run_step({.limit = TimeLimit::at_least(kInitLimit),
              .begin = [this] { is_saved_ = true; },
              .on_change = on_change},
             [this](bool) { complete(done_, outcome()); });
  }

  Result<void> outcome() {
    if (error()) {
      return std::unexpected(*error());
    }
    std::optional<Error> refusal;
    for (std::size_t server = 0; server < cluster().size(); ++server) {
      if (const auto view = cluster().view(server, name()); view.down) {
        remarks_.warnings.push_back(view.down->text);
        if (!refusal && must_correct(view.down->code)) {
          refusal = view.down;
        }
      }
    }
    for (const AssemblyProblem& problem : cluster().servers().assembly().problems()) {
      remarks_.warnings.push_back(problem.text);
    }
    if (refusal) {
      return std::unexpected(*refusal);
    }
    return cluster().group() && !is_hopeless() ? Result<void>() : std::unexpected(failure());
  }

  bool is_saved_ = false;
};

}  // namespace

OperationHandle start_release_lock(Engine& engine, OwnedLock& lock, Remarks& remarks,
                                   Completion<void> done) {
  return start_operation<ReleaseLock>(engine, lock, remarks, std::move(done));
}

OperationHandle start_init_lock(Engine& engine, OwnedLock& lock, Remarks& remarks,
                                Completion<void> done) {
  return start_operation<InitLock>(engine, lock, remarks, std::move(done));
}

}  // namespace dexlock
