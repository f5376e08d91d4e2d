#include "client/ops/lease_set.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "client/ops/named_lock.hpp"
#include "system/alive.hpp"
#include "system/longest_wait.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// While it exists: asks for a stop when the caller does, or when a lock is lost.
class StopOnLoss {
 public:
  StopOnLoss(const LossNews& news, const std::stop_token& stop)
      : asked_(stop, [this] { source_.request_stop(); }),
        lost_(news.token(), [this] { source_.request_stop(); }) {}

  [[nodiscard]] std::stop_token token() const { return source_.get_token(); }

 private:
  std::stop_source source_;
  std::stop_callback<std::function<void()>> asked_;
  std::stop_callback<std::function<void()>> lost_;
};

// The last lock goes first, because a client that waits for several waits in their order.
void release_first(Runtime& runtime, LeaseSet& set, std::size_t count, SteadyTime deadline,
                   Result<void> so_far, Completion<void> done) {
  if (count == 0) {
    done(std::move(so_far));
    return;
  }
  const auto left = std::chrono::floor<milliseconds>(deadline - runtime.steady_now());
  set.members[count - 1].lease->start_release(
      std::max(left, milliseconds(0)), [&runtime, &set, count, deadline, so_far = std::move(so_far),
                                        done = std::move(done)](const Result<void>& released) {
        const bool is_worse = !released && (so_far || released.error().code == Errc::lease_lost);
        release_first(runtime, set, count - 1, deadline, is_worse ? released : so_far, done);
      });
}

class LeaseSetRequest final : public AsyncOperation {
 public:
  LeaseSetRequest(Runtime& runtime, LeaseOptions options, std::vector<std::string> names,
                  AcquireOne acquire, std::stop_token stop, Completion<LeaseSet> done)
      : runtime_(runtime),
        options_(std::move(options)),
        names_(std::move(names)),
        acquire_(std::move(acquire)),
        stop_(std::move(stop)),
        done_(std::move(done)) {
    // All clients use the same order, so they cannot deadlock [Havender 1968].
    std::ranges::sort(names_);
  }

  void start() {
    set_ = {.news = std::make_shared<LossNews>(options_.on_lost)};
    request_next();
  }

 private:
  [[nodiscard]] Nanoseconds waited() const { return runtime_.steady_now() - began_; }

  void request_next() {
    const std::string& name = names_[set_.members.size()];
    LeaseOptions one = options_for(options_, name, waited());
    one.on_lost = [news = set_.news, name](const std::string& why) {
      news->lost(name + ": " + why);
    };
    acquire_(std::move(one), watch_.emplace(*set_.news, stop_).token(),
             alive_.only([this](Result<LeasePointer> lease) { on_outcome(std::move(lease)); }));
  }

  void on_outcome(Result<LeasePointer> lease) {
    watch_.reset();
    const std::string& name = names_[set_.members.size()];
    if (!lease) {
      give_back(named_error(name, lease.error()));
      return;
    }
    set_.members.push_back({name, std::move(*lease)});
    if (set_.members.size() < names_.size()) {
      request_next();
    } else if (set_.holds_all() && set_.news->arm()) {
      complete(done_, std::move(set_));
    } else {
      give_back(std::nullopt);
    }
  }

  void give_back(const std::optional<Error>& failure) {
    const bool lost = !set_.holds_all();
    release_members(runtime_, set_, kGiveBackLimit,
                    alive_.only([this, failure, lost](const Result<void>&) {
                      set_ = {};
                      retry_or_fail(failure, lost);
                    }));
  }

  void retry_or_fail(const std::optional<Error>& failure, bool lost) {
    const bool in_time = !options_.wait || waited() < countable(*options_.wait);
    if (failure && (!lost || stop_.stop_requested())) {
      complete(done_, std::unexpected(*failure));
    } else if (stop_.stop_requested() || options_.try_once || !in_time) {
      complete(done_,
               fail(Errc::lease_lost, "one of the locks was lost while waiting for the others"));
    } else {
      start();
    }
  }

  Runtime& runtime_;
  const LeaseOptions options_;
  std::vector<std::string> names_;
  const AcquireOne acquire_;
  const std::stop_token stop_;
  Completion<LeaseSet> done_;
  const SteadyTime began_ = runtime_.steady_now();
  LeaseSet set_;
  std::optional<StopOnLoss> watch_;
  Alive alive_;
};

}  // namespace

bool LeaseSet::holds_all() const {
  return std::ranges::all_of(members, [](const Member& one) { return one.lease->holds(); });
}

OperationHandle start_lease_set(Runtime& runtime, LeaseOptions options,
                                std::vector<std::string> names, AcquireOne acquire,
                                const std::stop_token& stop, Completion<LeaseSet> done) {
  return start_operation<LeaseSetRequest>(runtime, std::move(options), std::move(names),
                                          std::move(acquire), stop, std::move(done));
}

void release_members(Runtime& runtime, LeaseSet& set, milliseconds limit, Completion<void> done) {
  release_first(runtime, set, set.members.size(), runtime.steady_now() + countable(limit), {},
                std::move(done));
}

}  // namespace dexlock
