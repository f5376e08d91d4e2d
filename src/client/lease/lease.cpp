#include "dexlock/lease.hpp"

#include <algorithm>
#include <atomic>
#include <boost/asio/post.hpp>
#include <future>
#include <utility>

#include "client/host/quiet_thread.hpp"
#include "client/lease/connections.hpp"
#include "client/lease/lease_context.hpp"
#include "client/lease/lease_facts.hpp"
#include "client/lease/lease_loop.hpp"
#include "client/lease/lease_set.hpp"
#include "client/limits.hpp"
#include "client/one_shot/check_line.hpp"
#include "client/one_shot/stored_value.hpp"
#include "dexlock/job.hpp"
#include "lock/escape.hpp"
#include "lock/fields.hpp"
#include "lock/lock_name.hpp"
#include "system/mutex.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// What the texts of a lock have room for.
constexpr milliseconds kLongest{kSmallNumberMax};

Result<void> check_job(const LeaseOptions& options, const JobOptions& job) {
  const bool makes_way = job.replace || job.replaceable;
  if ((!job.once.empty() || makes_way) && options.sharing.mode != Sharing::Mode::exclusive) {
    return fail(Errc::bad_argument,
                "the 'once', 'replace' and 'replaceable' options require an exclusive lock");
  }
  if (job.replace && (!job.once.empty() || job.waiting_max || options.try_once)) {
    return fail(Errc::bad_argument,
                "the 'replace' option cannot be combined with 'once', 'waiting_max' or 'try_once'");
  }
  if (job.order && !job.replace) {
    return fail(Errc::bad_argument, "the 'order' option can only be used with 'replace'");
  }
  if (escaped_size(job.once) > kJobKeyBytesMax) {
    return fail(Errc::bad_argument,
                "the job key is too long: the limit is " + std::to_string(kJobKeyBytesMax) +
                    " bytes, and each byte outside A-Z a-z 0-9 . _ @ / + - counts as three");
  }
  return {};
}

Result<void> check_options(const LeaseOptions& options) {
  if (options.timeout < kShortestLease || options.timeout > kLongest) {
    return fail(Errc::bad_argument, "the timeout must be between 100 ms and 2^31 - 1 ms");
  }
  if (options.stop_timeout < milliseconds(0) || options.stop_timeout > kLongest) {
    return fail(Errc::bad_argument, "the stop timeout must be between 0 and 2^31 - 1 ms");
  }
  const Sharing& sharing = options.sharing;
  if (sharing.mode == Sharing::Mode::permits &&
      (sharing.permits == 0 || sharing.permits > sharing.of || sharing.of > kSmallNumberMax)) {
    return fail(Errc::bad_argument,
                "the number of permits must be between 1 and the semaphore's total");
  }
  if (options.fences && options.sharing.mode != Sharing::Mode::exclusive) {
    return fail(Errc::bad_argument,
                "the option fences (--fence-previous) requires an exclusive lock");
  }
  return {};
}

// The holder's side of a lease.
class HeldLock final : public Lease {
 public:
  using Done = LeaseLoop::Done;

  static Result<std::unique_ptr<HeldLock>> prepare(LeaseOptions options, JobOptions job = {}) {
    auto name = LockName::parse(options.name);
    if (!name) {
      return std::unexpected(name.error());
    }
    if (const auto fine = check_options(options); !fine) {
      return std::unexpected(fine.error());
    }
    if (const auto fine = check_job(options, job); !fine) {
      return std::unexpected(fine.error());
    }
    auto context = lease_context();
    if (!context) {
      return std::unexpected(context.error());
    }
    if (const auto admitted = (*context)->client.admit(name->text()); !admitted) {
      return std::unexpected(admitted.error());
    }
    try {
      return std::unique_ptr<HeldLock>(new HeldLock(std::move(*context), std::move(*name).text(),
                                                    std::move(options), std::move(job)));
    } catch (const std::runtime_error& error) {  // no thread or descriptor to be had
      return fail(Errc::io, std::string("cannot request the lock: ") + error.what());
    }
  }

  ~HeldLock() override {
    // A finished job would run again if its release were given up, so the whole lease is used.
    const milliseconds limit = std::max<milliseconds>(
        kTidyLimit, job_done_ ? std::chrono::ceil<milliseconds>(remaining()) : milliseconds(0));
    if (!connections_->on_its_thread()) {
      if (holds()) {
        static_cast<void>(release(limit));
      }
      if (!closed_) {
        connections_->call([this] { loop_->close(); });
      }
    } else if (holds()) {  // nothing can be waited for here
      facts_->end("released");
      loop_->release(
          limit, job_done_,
          [loop = loop_, connections = connections_](const Result<void>&) { loop->close(); });
    } else {
      loop_->close();
    }
  }

  // What waits for the background thread must not be called on it.
  Result<void> check_thread() const {
    if (connections_->on_its_thread()) {
      return fail(Errc::bad_argument,
                  "this function blocks and must not be called from a dex-lock callback");
    }
    return {};
  }

  // `done` comes when it is granted, refused, out of time or stopped, and may destroy this at once.
  void begin(const std::stop_token& stop, Done done) {
    on_stop_.emplace(stop, [this] { post([](LeaseLoop& loop) { loop.stop_waiting(); }); });
    post([done = std::move(done)](LeaseLoop& loop) mutable { loop.acquire(std::move(done)); });
  }

  void begin_release(milliseconds limit, Done done) {
    facts_->end("released");
    post([limit, job_done = job_done_.load(), done = std::move(done)](LeaseLoop& loop) mutable {
      loop.release(limit, job_done, std::move(done));
    });
  }

  // The destructor releases only a lease that is still held.
  void abandon() { facts_->end("abandoned"); }

  void note_done() { job_done_ = has_job_; }

  Result<void> answer(std::string text, milliseconds limit) {
    if (auto fine = check_line("the answer", text); !fine) {
      return fine;
    }
    return record([text = std::move(text), limit](LeaseLoop& loop, Done done) {
      loop.answer(text, limit, std::move(done));
    });
  }

  Result<void> take(const std::stop_token& stop) {
    return outcome_of([&](Done done) { begin(stop, std::move(done)); });
  }

  std::map<std::string, std::uint64_t> tokens() const override { return {{name_, token()}}; }
  std::uint64_t token() const override { return facts_->token().value; }
  std::chrono::nanoseconds elapsed() const override { return facts_->elapsed(); }
  std::chrono::nanoseconds remaining() const override { return facts_->remaining(); }
  bool holds() const override { return remaining() > Nanoseconds(0); }
  std::string loss() const override { return facts_->loss(); }
  std::stop_token lost_token() const override { return facts_->news().token(); }
  int loss_fd() const override { return facts_->news().fd(); }

  Result<void> set_value(std::string text, milliseconds limit) override {
    if (!exclusive_) {
      return fail(Errc::bad_argument, "storing a value requires an exclusive lock");
    }
    if (auto fits = check_value(text); !fits) {
      return fits;
    }
    return record([text = std::move(text), limit](LeaseLoop& loop, Done done) {
      loop.store(text, limit, std::move(done));
    });
  }

  std::optional<Predecessor> previous() const override {
    const auto departed = facts_->previous();
    if (!fences_ || !departed) {
      return std::nullopt;
    }
    return Predecessor{.token = departed->token.value,
                       .who = who_or_id(departed->who, departed->client),
                       .broken = departed->how == EndKind::broken};
  }

  Result<void> fenced(milliseconds limit) override {
    const auto departed = previous();
    if (!departed) {
      return {};
    }
    auto recorded = record([token = departed->token, limit](LeaseLoop& loop, Done done) {
      loop.mark_fenced(FencingToken{token}, limit, std::move(done));
    });
    if (recorded) {
      facts_->note_previous(std::nullopt);
    }
    return recorded;
  }

  Result<void> release(milliseconds limit) override {
    if (auto outside = check_thread(); !outside) {
      return outside;
    }
    // NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks): it loses sight of a std::function
    return outcome_of([&](auto done) {
      begin_release(limit, [this, done = std::move(done)](Result<void> released) {
        // Where the holder cannot tell, the destructor need not wait for this thread once more.
        if (released && !loop_->keeps_of_holder()) {
          loop_->close();
          closed_ = true;
        }
        done(std::move(released));  // may be the end of this
      });
    });
    // NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)
  }

 private:
  // `ask` runs on the background thread.
  Result<void> record(std::function<void(LeaseLoop&, Done)> ask) {
    if (auto outside = check_thread(); !outside) {
      return outside;
    }
    const MutexLock turn(storing_);
    if (const std::string why = loss(); !why.empty()) {
      return fail(Errc::lease_lost, "the lock is not held: " + why);
    }
    return outcome_of([&](Done done) {
      post([ask = std::move(ask), done = std::move(done)](LeaseLoop& loop) mutable {
        ask(loop, std::move(done));
      });
    });
  }

  HeldLock(std::shared_ptr<const LeaseContext> context, std::string name, LeaseOptions options,
           JobOptions job)
      : name_(std::move(name)),
        exclusive_(options.sharing.mode == Sharing::Mode::exclusive),
        fences_(options.fences),
        has_job_(!job.once.empty()),
        facts_(std::make_shared<LeaseFacts>(options.on_lost)),
        connections_(Connections::of(context->client)),
        loop_(std::make_shared<LeaseLoop>(*connections_, std::move(context), name_,
                                          std::move(options), std::move(job), facts_)) {}

  template <class What>
  void post(What what) {
    const auto connections = connections_;  // `what` may destroy this before post() has returned
    boost::asio::post(connections->loop(),
                      [loop = loop_, what = std::move(what)]() mutable { what(*loop); });
  }

  template <class Begin>
  static Result<void> outcome_of(const Begin& begin) {
    auto told = std::make_shared<std::promise<Result<void>>>();
    auto outcome = told->get_future();
    begin([told](Result<void> result) { told->set_value(std::move(result)); });
    return outcome.get();
  }

  std::string name_;
  bool exclusive_;
  bool fences_;
  bool has_job_;
  std::atomic<bool> job_done_ = false;
  std::atomic<bool> closed_ = false;
  std::shared_ptr<LeaseFacts> facts_;
  std::shared_ptr<Connections> connections_;
  std::shared_ptr<LeaseLoop> loop_;
  Mutex storing_;  // one value at a time
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
};

}  // namespace

Result<std::unique_ptr<Lease>> Lease::acquire(LeaseOptions options, std::stop_token stop) {
  return acquire_job(std::move(options), {}, std::move(stop));
}

Result<std::unique_ptr<Lease>> acquire_job(LeaseOptions lease, JobOptions job,
                                           std::stop_token stop) {
  auto held = HeldLock::prepare(std::move(lease), std::move(job));
  if (!held) {
    return std::unexpected(held.error());
  }
  if (auto outside = (*held)->check_thread(); !outside) {
    return std::unexpected(outside.error());
  }
  if (auto taken = (*held)->take(stop); !taken) {
    // A grant may still be under way: tell the servers that it is not wanted.
    static_cast<void>((*held)->release(kTidyLimit));
    return std::unexpected(taken.error());
  }
  return std::move(*held);
}

Result<std::unique_ptr<Lease>> Lease::try_acquire(LeaseOptions options) {
  options.try_once = true;
  return acquire(std::move(options));
}

void Lease::async_acquire(LeaseOptions options, Executor executor, Acquired done,
                          std::stop_token stop) {
  async_acquire_job(std::move(options), {}, std::move(executor), std::move(done), std::move(stop));
}

// What is handed on is shared because an executor may copy what it is to call.
void async_acquire_job(LeaseOptions options, JobOptions job, Executor executor,
                       Lease::Acquired done, std::stop_token stop) {
  const auto tell = [executor = std::move(executor),
                     done = std::move(done)](Result<std::unique_ptr<Lease>> lease) {
    executor([done, lease = std::make_shared<Result<std::unique_ptr<Lease>>>(std::move(lease))] {
      done(std::move(*lease));
    });
  };
  auto prepared = HeldLock::prepare(std::move(options), std::move(job));
  if (!prepared) {
    tell(std::unexpected(prepared.error()));
    return;
  }
  auto held = std::make_shared<std::unique_ptr<HeldLock>>(std::move(*prepared));
  HeldLock& lock = **held;
  lock.begin(stop, [held, tell](const Result<void>& taken) {
    if (taken) {
      tell(std::move(*held));
      return;
    }
    HeldLock& unwanted = **held;  // as in acquire()
    unwanted.begin_release(kTidyLimit, [held, tell, why = taken.error()](const Result<void>&) {
      held->reset();
      tell(std::unexpected(why));
    });
  });
}

void Lease::async_release(std::unique_ptr<Lease> lease, milliseconds limit, Executor executor,
                          std::function<void(Result<void>)> done) {
  const auto tell = [executor = std::move(executor),
                     done = std::move(done)](const Result<void>& released) {
    executor([done, released] { done(released); });
  };
  const auto shared = std::make_shared<std::unique_ptr<Lease>>(std::move(lease));
  if (auto* one = dynamic_cast<HeldLock*>(shared->get())) {
    one->begin_release(limit, [shared, tell](const Result<void>& released) {
      shared->reset();
      tell(released);
    });
    return;
  }
  // Of several the next one is released after the last one.
  start_quiet_thread([shared, limit, tell] {
    const auto released = (*shared)->release(limit);
    shared->reset();
    tell(released);
  }).detach();
}

void abandon_lease(std::unique_ptr<Lease> lease) {
  if (auto* one = dynamic_cast<HeldLock*>(lease.get())) {
    one->abandon();
  } else if (auto* several = dynamic_cast<LeaseSet*>(lease.get())) {
    several->abandon();
  }
  lease.reset();
}

void note_job_done(Lease& lease) {
  if (auto* one = dynamic_cast<HeldLock*>(&lease)) {
    one->note_done();
  }
}

Result<void> answer_wanted(Lease& lease, std::string text, milliseconds limit) {
  auto* one = dynamic_cast<HeldLock*>(&lease);
  return one != nullptr
             ? one->answer(std::move(text), limit)
             : fail(Errc::bad_argument, "answer_wanted() needs a lease on a single lock");
}

bool Lease::wait_for_background(milliseconds limit) { return Connections::wait_for_none(limit); }

}  // namespace dexlock
