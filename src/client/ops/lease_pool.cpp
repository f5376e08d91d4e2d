// Acquires any one lock of a pool.
#include <algorithm>
#include <utility>

#include "client/ops/several_locks.hpp"
#include "os/alive.hpp"

namespace dexlock {
namespace {

// The next lock is requested after this long, even if the servers have said nothing yet.
constexpr std::chrono::milliseconds kHeadStart{1'000};

class LeasePool final : public AsyncOperation {
 public:
  LeasePool(Runtime& runtime, SeveralLocks locks, Completion<LeasePointer> done)
      : runtime_(runtime),
        locks_(std::move(locks)),
        done_(std::move(done)),
        next_(runtime, [this] { advance(); }),
        on_stop_(locks_.stop, [this] { over_.request_stop(); }) {}

  void start() { request_next(); }

 private:
  void advance() {
    if (requested_ < locks_.names.size() && !over_.stop_requested()) {
      request_next();
    } else if (unfinished_ == 0) {
      complete(done_,
               winner_ ? Result<LeasePointer>(std::move(winner_)) : std::unexpected(why_none()));
    }
  }

  void advance_soon() { next_.set(runtime_.steady_now()); }

  void request_next() {
    const std::size_t index = requested_++;
    ++unfinished_;
    next_.set_after(kHeadStart);
    LeaseOptions one = locks_.options_for(index, runtime_.steady_now() - began_);
    one.on_wait = alive_.only([this, index, report = std::move(one.on_wait),
                               last = std::string()](const Waiting& waiting) mutable {
      if (index + 1 == requested_ && requested_ < locks_.names.size()) {
        advance_soon();
      }
      if (report && waiting.why != std::exchange(last, waiting.why)) {
        report(waiting);
      }
    });
    locks_.acquire(std::move(one), over_.get_token(),
                   alive_.only([this, index](Result<LeasePointer> lease) {
                     on_outcome(index, std::move(lease));
                   }));
  }

  void on_outcome(std::size_t index, Result<LeasePointer> lease) {
    if (!lease) {
      failed_.push_back(locks_.error_for(index, lease.error()));
    } else if (!winner_) {
      winner_ = std::move(*lease);
      over_.request_stop();
    } else {
      surplus_.push_back(std::move(*lease));
      surplus_.back()->start_release(
          kGiveBackLimit, alive_.only([this, index](const Result<void>&) { on_finished(index); }));
      return;
    }
    on_finished(index);
  }

  void on_finished(std::size_t index) {
    if (--unfinished_ == 0 || index + 1 == requested_) {
      advance_soon();
    }
  }

  // What is wrong with more than one lock comes before that all are held.
  [[nodiscard]] Error why_none() const {
    const auto worse = std::ranges::find_if(
        failed_, [](const Error& error) { return error.code != Errc::held_by_other; });
    if (worse != failed_.end()) {
      return *worse;
    }
    Error all{Errc::held_by_other, {}};
    for (const Error& error : failed_) {
      all.text += (all.text.empty() ? "" : "; ") + error.text;
    }
    return all;
  }

  Runtime& runtime_;
  const SeveralLocks locks_;
  Completion<LeasePointer> done_;
  const SteadyTime began_ = runtime_.steady_now();
  Timer next_;
  std::size_t requested_ = 0;
  std::size_t unfinished_ = 0;  // These locks are being acquired or released.
  LeasePointer winner_;
  std::vector<LeasePointer> surplus_;
  std::vector<Error> failed_;
  std::stop_source over_;
  std::stop_callback<std::function<void()>> on_stop_;
  Alive alive_;
};

}  // namespace

OperationHandle start_lease_pool(Runtime& runtime, SeveralLocks locks,
                                 Completion<LeasePointer> done) {
  return start_operation<LeasePool>(runtime, std::move(locks), std::move(done));
}

}  // namespace dexlock
