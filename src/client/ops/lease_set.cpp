// Acquires all the locks of a set.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/ops/several_locks.hpp"
#include "os/alive.hpp"
#include "os/longest_wait.hpp"

namespace dexlock {
namespace {

// Collects the results of the members' releases. A loss is reported in preference to other errors.
struct SetRelease {
  std::size_t pending;
  Completion<void> done;
  Result<void> worst{};

  void add(const Result<void>& released) {
    if (!released && (worst || released.error().code == Errc::lease_lost)) {
      worst = released;
    }
    if (--pending == 0) {
      complete(done, std::move(worst));
    }
  }
};

class LeaseSetRequest final : public AsyncOperation {
 public:
  LeaseSetRequest(Runtime& runtime, SeveralLocks locks, ObserveOne observe,
                  Completion<LeaseSet> done)
      : runtime_(runtime),
        locks_(std::move(locks)),
        observe_(std::move(observe)),
        done_(std::move(done)) {
    // All clients use the same order, so they cannot deadlock [Havender 1968].
    std::ranges::sort(locks_.names);
  }

  void start() {
    set_ = {.news = std::make_shared<LossNews>(locks_.options.on_lost)};
    // A request ends when the caller stops the operation, or when another member is lost.
    over_ = {};
    const auto stop = [over = over_]() mutable { over.request_stop(); };
    on_stop_.emplace(locks_.stop, stop);
    on_loss_.emplace(set_.news->token(), stop);
    request_next();
  }

 private:
  [[nodiscard]] Nanoseconds waited() const { return runtime_.steady_now() - began_; }

  void request_next() {
    LeaseOptions one = locks_.options_for(set_.members.size(), waited());
    one.on_lost = [news = set_.news, name = one.name](const std::string& why) {
      news->lost(name + ": " + why);
    };
    one.on_wait = alive_.only([this, index = set_.members.size(), has_observed = false,
                               report = std::move(one.on_wait)](const Waiting& waiting) mutable {
      // The owner of a reservation may need the earlier locks before it can end the reservation.
      if (waiting.kept_out && index > 0) {
        reserved_ = index;
        over_.request_stop();
      } else if (!waiting.outage && !std::exchange(has_observed, true)) {
        observe_locks_after(index);
      }
      if (report) {
        report(waiting);
      }
    });
    locks_.acquire(
        std::move(one), over_.get_token(),
        alive_.only([this](Result<LeasePointer> lease) { on_outcome(std::move(lease)); }));
  }

  // The holder may have died with the later locks too. Their timeouts then pass during this wait,
  // instead of one after the other.
  void observe_locks_after(std::size_t index) {
    observations_.clear();
    for (std::size_t later = index + 1; later < locks_.names.size(); ++later) {
      observations_.push_back(observe_(locks_.names[later]));
    }
  }

  void on_outcome(Result<LeasePointer> lease) {
    if (!lease) {
      give_back(locks_.error_for(set_.members.size(), lease.error()));
      return;
    }
    set_.members.push_back({locks_.names[set_.members.size()], std::move(*lease)});
    if (set_.members.size() < locks_.names.size()) {
      request_next();
    } else if (set_.holds_all() && set_.news->arm()) {
      complete(done_, std::move(set_));
    } else {
      give_back(std::nullopt);
    }
  }

  void give_back(const std::optional<Error>& failure) {
    const bool lost = !set_.holds_all();
    release_members(set_, kGiveBackLimit, alive_.only([this, failure, lost](const Result<void>&) {
      set_ = {};
      retry_or_fail(failure, lost);
    }));
  }

  void retry_or_fail(const std::optional<Error>& failure, bool lost) {
    const bool in_time = !locks_.options.wait || waited() < countable(*locks_.options.wait);
    if (const auto index = std::exchange(reserved_, std::nullopt);
        index && !locks_.stop.stop_requested()) {
      wait_for_reserved(*index);
    } else if (failure && (!lost || locks_.stop.stop_requested())) {
      complete(done_, std::unexpected(*failure));
    } else if (locks_.stop.stop_requested() || locks_.options.try_once || !in_time) {
      complete(done_,
               fail(Errc::lease_lost, "one of the locks was lost while waiting for the others"));
    } else {
      start();
    }
  }

  // Waits for one lock without holding another. It is released again, to keep the order of names.
  void wait_for_reserved(std::size_t index) {
    LeaseOptions one = locks_.options_for(index, waited());
    one.on_lost = nullptr;
    locks_.acquire(std::move(one), locks_.stop,
                   alive_.only([this, index](Result<LeasePointer> lease) {
                     if (!lease) {
                       complete(done_, std::unexpected(locks_.error_for(index, lease.error())));
                       return;
                     }
                     set_.members.push_back({locks_.names[index], std::move(*lease)});
                     release_members(set_, kGiveBackLimit,
                                     alive_.only([this](const Result<void>&) { start(); }));
                   }));
  }

  Runtime& runtime_;
  SeveralLocks locks_;
  ObserveOne observe_;
  Completion<LeaseSet> done_;
  const SteadyTime began_ = runtime_.steady_now();
  LeaseSet set_;
  std::vector<OperationHandle> observations_;
  std::optional<std::size_t> reserved_;  // This lock is reserved for another client.
  std::stop_source over_;
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
  std::optional<std::stop_callback<std::function<void()>>> on_loss_;
  Alive alive_;
};

}  // namespace

bool LeaseSet::holds_all() const {
  return std::ranges::all_of(members, [](const Member& one) { return one.lease->holds(); });
}

OperationHandle start_lease_set(Runtime& runtime, SeveralLocks locks, ObserveOne observe,
                                Completion<LeaseSet> done) {
  return start_operation<LeaseSetRequest>(runtime, std::move(locks), std::move(observe),
                                          std::move(done));
}

// The last lock is sent first, because a client that waits for several requests them in order.
// The set may be destroyed as soon as the final release has started.
void release_members(LeaseSet& set, TimeLimit limit, Completion<void> done) {
  if (set.members.empty()) {
    done({});
    return;
  }
  const auto all = std::make_shared<SetRelease>(SetRelease{set.members.size(), std::move(done)});
  for (std::size_t left = set.members.size(); left > 0; --left) {
    set.members[left - 1].lease->start_release(
        limit, [all](const Result<void>& released) { all->add(released); });
  }
}

}  // namespace dexlock
