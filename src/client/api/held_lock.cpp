// The holder's side of a lease on one lock. Its counterpart on the event loop is LeaseKeeper.
#include <algorithm>
#include <atomic>
#include <utility>

#include "base/try.hpp"
#include "client/api/admission.hpp"
#include "client/api/enclosing_holds.hpp"
#include "client/api/lease_source.hpp"
#include "client/api/loss_descriptor.hpp"
#include "client/ops/lease_keeper.hpp"
#include "client/ops/lost_writes.hpp"
#include "client/ops/stored_value.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

class HeldLock final : public AsyncLease {
 public:
  // Without a `preparation`, the constructor reads host state.
  HeldLock(const LeaseSource& source, LeaseOptions options, JobOptions job,
           std::optional<LeasePreparation> preparation = {})
      : AsyncLease(source.engine),
        name_(options.name),
        exclusive_(options.sharing.mode == Sharing::Mode::exclusive),
        fences_(options.fences),
        has_job_(!job.once.empty()) {
    Engine& engine = engine_->engine();
    auto prepared = preparation ? std::move(*preparation)
                                : prepare_lease(engine, *source.context, options, job.once);
    if (!preparation && !exclusive_) {
      prepared.enclosing = enclosing_holds(name_);
    }
    keeper_ = std::make_shared<LeaseKeeper>(engine, source.context, std::move(prepared),
                                            std::move(options), std::move(job));
    facts_ = keeper_->facts();
  }

  ~HeldLock() override {
    // A finished job would run again if its release were given up, so the whole lease is used.
    const milliseconds limit = std::max<milliseconds>(
        kTidyLimit, job_done_ ? std::chrono::ceil<milliseconds>(remaining()) : milliseconds(0));
    if (!engine_->in_callback()) {
      if (holds()) {
        static_cast<void>(release_within(TimeLimit::at_least(limit)));
      }
      if (!closed_) {
        engine_->call([this] { keeper_->close(); });
      }
    } else if (holds()) {  // nothing can be waited for here
      facts_->end("released");
      keeper_->release(
          TimeLimit::at_least(limit), job_done_,
          [keeper = keeper_, engine = engine_](const Result<void>&) { keeper->close(); });
    } else {
      keeper_->close();
    }
  }

  // The handle of the engine must not be shared with another lease.
  Result<void> acquire(const std::stop_token& stop) {
    callbacks_ = keeper_->refers_to_holder() ? ProgramCallbacks::possible : ProgramCallbacks::none;
    return wait_outside_callback<void>(
        *engine_, [&](auto done) { start_acquire(stop, std::move(done)); }, callbacks_);
  }

  // `done` is called when the lock is granted, or when the request has failed and the servers have
  // had a moment to confirm its withdrawal. It may destroy this object.
  void start_acquire(const std::stop_token& stop, Completion<void> done) {
    on_stop_.emplace(stop, [this] { post([](LeaseKeeper& keeper) { keeper.wait().stop(); }); });
    post([this, done = std::move(done)](LeaseKeeper& keeper) mutable {
      keeper.acquire([this, done = std::move(done)](const Result<void>& granted) {
        if (granted) {
          done(granted);
        } else {
          // The caller's own limit may have passed, so the engine waits for slow servers instead.
          start_release(kTidyLimit, [refused = keeper_, done, granted](const Result<void>&) {
            refused->wait().verify_refusal(granted.error(), done);
          });
        }
      });
    });
  }

  void start_release(TimeLimit limit, Completion<void> done) override {
    facts_->end("released");
    post([limit, job_done = job_done_.load(), done = std::move(done)](LeaseKeeper& keeper) mutable {
      keeper.release(limit, job_done, std::move(done));
    });
  }

  Result<void> release(milliseconds limit) override { return release_within(limit); }

  Result<void> release_within(TimeLimit limit) {
    const auto start = [&](auto done) {
      start_release(limit, [this, done = std::move(done)](Result<void> released) {
        // Where the holder cannot tell, the destructor need not wait for this thread once more.
        if (released && !keeper_->refers_to_holder()) {
          keeper_->close();
          closed_ = true;
        }
        done(std::move(released));  // may be the end of this
      });
    };
    return wait_outside_callback<void>(*engine_, start, callbacks_);
  }

  void start_set_value(std::string text, TimeLimit limit, Completion<void> done) override {
    if (!exclusive_) {
      done(fail(Errc::bad_argument, "storing a value requires an exclusive lock"));
    } else if (const auto fits = check_value(text); !fits) {
      done(fits);
    } else {
      write([text](LockDriver& driver) { driver.store(text); }, limit, std::move(done));
    }
  }

  void start_answer(std::string text, TimeLimit limit, Completion<void> done) override {
    if (const auto fits = check_line("the answer", text); !fits) {
      done(fits);
    } else {
      write([text](LockDriver& driver) { driver.answer(text); }, limit, std::move(done));
    }
  }

  void start_fenced(TimeLimit limit, Completion<void> done) override {
    const auto departed = previous();
    if (!departed) {
      done({});
      return;
    }
    const auto on_recorded = [facts = facts_, done = std::move(done)](const Result<void>& result) {
      if (result) {
        facts->note_previous(std::nullopt);
      }
      done(result);
    };
    write([token = departed->token](LockDriver& driver) { driver.mark_fenced({token}); }, limit,
          on_recorded);
  }

  // The destructor releases only a lease that is still held.
  void abandon() override { facts_->end("abandoned"); }
  void note_job_done() override { job_done_ = has_job_; }
  void note_outcome(const JobOutcome& outcome) override {
    post([outcome](LeaseKeeper& keeper) { keeper.note_outcome(outcome); });
  }
  void amend_on_release(const Alter& amendment) override {
    post([amendment](LeaseKeeper& keeper) { keeper.amend_on_release(amendment); });
  }

  std::map<std::string, std::uint64_t> tokens() const override { return {{name_, token()}}; }
  std::uint64_t token() const override { return facts_->token().value; }
  std::chrono::nanoseconds elapsed() const override { return facts_->elapsed(); }
  std::chrono::nanoseconds remaining() const override { return facts_->remaining(); }
  bool holds() const override { return remaining() > Nanoseconds(0); }
  std::string loss() const override { return facts_->loss(); }
  std::string renewal_problems() const override { return facts_->problems(); }
  bool runs_other_command() const override { return facts_->runs_other_command; }
  std::stop_token lost_token() const override { return facts_->news().token(); }
  int loss_fd() const override { return loss_.get(lost_token()); }

  std::optional<Predecessor> previous() const override {
    const auto departed = facts_->previous();
    if (!fences_ || !departed) {
      return std::nullopt;
    }
    return Predecessor{.token = departed->token.value,
                       .who = who_or_id(departed->who, departed->client),
                       .broken = departed->how == EndKind::broken,
                       .known = is_known_holder(*departed)};
  }

 private:
  void write(WriteQueue::Send send, TimeLimit limit, Completion<void> done) {
    callbacks_ = ProgramCallbacks::possible;  // `done` may belong to the program.
    post([send, limit, done](LeaseKeeper& keeper) { keeper.writes().add(send, limit, done); });
  }

  template <class What>
  void post(What what) {
    const auto engine = engine_;  // `what` may destroy this before post() has returned
    engine->engine().runtime().post(
        [keeper = keeper_, what = std::move(what)]() mutable { what(*keeper); });
  }

  LossDescriptor loss_;
  std::string name_;
  bool exclusive_;
  bool fences_;
  bool has_job_;
  std::atomic<bool> job_done_ = false;
  std::atomic<bool> closed_ = false;
  // The callbacks of lost_token() do not count here. The token is not available during acquire(),
  // and release() ends the lease before it waits.
  std::atomic<ProgramCallbacks> callbacks_ = ProgramCallbacks::possible;
  std::shared_ptr<LeaseFacts> facts_;
  std::shared_ptr<LeaseKeeper> keeper_;
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
};

// The request owns the lock until it hands it to `done`.
void request_and_hand_over(std::unique_ptr<HeldLock> lock, const std::stop_token& stop,
                           Completion<LeasePointer> done) {
  HeldLock& requested = *lock;
  requested.start_acquire(stop, [owned = std::make_shared<LeasePointer>(std::move(lock)),
                                 done = std::move(done)](const Result<void>& granted) {
    if (granted) {
      done(std::move(*owned));
    } else {
      owned->reset();
      done(std::unexpected(granted.error()));
    }
  });
}

}  // namespace

Result<LeasePointer> LeaseSource::acquire(LeaseOptions options, JobOptions job,
                                          const std::stop_token& stop) const {
  auto lock = std::make_unique<HeldLock>(*this, std::move(options), std::move(job));
  TRY(lock->acquire(stop));
  return lock;
}

void LeaseSource::start_acquire(LeaseOptions options, JobOptions job, const std::stop_token& stop,
                                Completion<LeasePointer> done) const {
  request_and_hand_over(std::make_unique<HeldLock>(*this, std::move(options), std::move(job)), stop,
                        std::move(done));
}

std::shared_ptr<PreparedLocks> LeaseSource::prepare_locks(
    const std::vector<std::string>& names) const {
  auto known = std::make_shared<PreparedLocks>();
  // The error appears only when a lock is requested, so a reservation can still be extended.
  const auto admitted = admit_request(context->client);
  for (const std::string& name : names) {
    if (admitted) {
      auto prepared = prepare_lease(engine->engine(), *context, {.name = name});
      prepared.enclosing = enclosing_holds(name);
      known->emplace(name, std::move(prepared));
    } else {
      known->emplace(name, std::unexpected(admitted.error()));
    }
  }
  return known;
}

AcquireOne LeaseSource::acquirer(const std::shared_ptr<PreparedLocks>& known,
                                 const std::string& id_suffix) const {
  return [source = *this, known, id_suffix](LeaseOptions options, const std::stop_token& stop,
                                            Completion<LeasePointer> done) {
    Engine& on = source.engine->engine();
    auto prepared = known->at(options.name);
    if (!prepared) {
      on.runtime().post([done, error = prepared.error()] { done(std::unexpected(error)); });
      return;
    }
    prepared->client = ClientId{std::string(on.runtime().new_client_id().text) + id_suffix};
    if (options.work) {  // Until this mark exists, waiters rely on the lease alone.
      on.with_files([state = source.context->client.paths.state(), client = prepared->client,
                     work = *options.work] {
        state.host().mark_holder(state.path(), client, work);
        return Runtime::Task();
      });
    }
    request_and_hand_over(
        std::make_unique<HeldLock>(source, std::move(options), JobOptions(), std::move(*prepared)),
        stop, std::move(done));
  };
}

}  // namespace dexlock
