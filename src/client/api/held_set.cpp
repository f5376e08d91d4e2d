// Leases on several locks: all of a set, which are held and lost as one, or any one of a pool.
#include <algorithm>
#include <utility>

#include "base/random.hpp"
#include "client/api/lease_source.hpp"
#include "client/api/loss_descriptor.hpp"
#include "client/engine/lock_driver.hpp"
#include "client/ops/observe_holders.hpp"
#include "client/ops/pool_read.hpp"

namespace dexlock {
namespace {

class HeldSet final : public AsyncLease {
 public:
  HeldSet(std::shared_ptr<EngineHandle> engine, LeaseSet set, const std::string& first)
      : AsyncLease(std::move(engine)),
        set_(std::move(set)),
        first_(*std::ranges::find(set_.members, first, &LeaseSet::Member::name)->lease) {}

  // The members' own destructors would wait for one release after the other.
  ~HeldSet() override {
    if (engine_->in_callback()) {
      return;
    }
    std::erase_if(set_.members, [](const LeaseSet::Member& one) { return !one.lease->holds(); });
    if (!set_.members.empty()) {
      const auto limit = TimeLimit::at_least(kTidyLimit);
      static_cast<void>(wait([&](auto done) { release_members(set_, limit, std::move(done)); }));
    }
  }

  std::uint64_t token() const override { return first_.token(); }
  std::stop_token lost_token() const override { return set_.news->token(); }
  int loss_fd() const override { return loss_.get(lost_token()); }
  // Each lock may have been taken from a different holder.
  std::optional<Predecessor> previous() const override { return std::nullopt; }

  std::map<std::string, std::uint64_t> tokens() const override {
    std::map<std::string, std::uint64_t> tokens;
    for (const auto& one : set_.members) {
      tokens.emplace(one.name, one.lease->token());
    }
    return tokens;
  }

  std::chrono::nanoseconds elapsed() const override {
    std::chrono::nanoseconds longest{};
    for (const auto& one : set_.members) {
      longest = std::max(longest, one.lease->elapsed());
    }
    return longest;
  }

  std::chrono::nanoseconds remaining() const override {
    auto shortest = std::chrono::nanoseconds::max();
    for (const auto& one : set_.members) {
      shortest = std::min(shortest, one.lease->remaining());
    }
    return shortest;
  }

  bool holds() const override { return set_.holds_all(); }

  std::string loss() const override {
    for (const auto& one : set_.members) {
      if (const std::string why = one.lease->loss(); !why.empty()) {
        return one.name + ": " + why;
      }
    }
    return {};
  }

  std::string renewal_problems() const override {
    const auto age = [](const LeaseSet::Member& one) { return one.lease->elapsed(); };
    return std::ranges::max_element(set_.members, {}, age)->lease->renewal_problems();
  }

  void start_release(TimeLimit limit, Completion<void> done) override {
    release_members(set_, limit, std::move(done));
  }

  void start_set_value(std::string text, TimeLimit limit, Completion<void> done) override {
    first_.start_set_value(std::move(text), limit, std::move(done));
  }

  void start_fenced(TimeLimit, Completion<void> done) override { done({}); }

  void start_answer(std::string, TimeLimit, Completion<void> done) override {
    done(fail(Errc::bad_argument, "answer_wanted() needs a lease on a single lock"));
  }

  void note_outcome(const JobOutcome& outcome) override {
    for (const auto& one : set_.members) {
      one.lease->note_outcome(outcome);
    }
  }

  void abandon() override {
    for (const auto& one : set_.members) {
      one.lease->abandon();
    }
  }

 private:
  LossDescriptor loss_;
  LeaseSet set_;
  AsyncLease& first_;
};

// A failed read only costs time, and the request for that lock reports any lasting error.
ObserveOne holder_observer(Engine& engine, const std::shared_ptr<PreparedLocks>& known) {
  return [&engine, known](const std::string& name) -> OperationHandle {
    if (!known->at(name)) {
      return nullptr;
    }
    return start_observation(engine, name, known->at(name)->seen,
                             [known, name](Result<SeenLock> seen) {
                               if (seen) {
                                 known->at(name)->seen = std::move(*seen);
                               }
                             });
  };
}

}  // namespace

LeasePointer lease_of_set(std::shared_ptr<EngineHandle> engine, LeaseSet set,
                          const std::string& first) {
  return std::make_unique<HeldSet>(std::move(engine), std::move(set), first);
}

void LeaseSource::start_acquire_all(LeaseOptions options, std::vector<std::string> names,
                                    std::stop_token stop, Completion<LeasePointer> done) const {
  // The members keep the engine alive.
  const auto on_set = [handle = std::weak_ptr(engine), first = options.name,
                       done = std::move(done)](Result<LeaseSet> set) {
    if (set) {
      done(lease_of_set(handle.lock(), std::move(*set), first));
    } else {
      done(std::unexpected(set.error()));
    }
  };
  const auto known = prepare_locks(names);
  const SeveralLocks locks{std::move(options), std::move(names), acquirer(known), std::move(stop)};
  const auto start = [locks, known](Engine& on, Completion<LeaseSet> finished) {
    return start_lease_set(on.runtime(), locks, holder_observer(on, known), std::move(finished));
  };
  start_detached<LeaseSet>(engine, start, on_set);
}

std::vector<std::string> LeaseSource::shuffled(std::vector<std::string> names) const {
  Random random(engine->engine().runtime().random_number());
  for (std::size_t left = names.size(); left > 1; --left) {
    std::swap(names[left - 1], names[random.below(left)]);
  }
  return names;
}

void LeaseSource::start_acquire_any(LeaseOptions options, std::vector<std::string> names,
                                    std::stop_token stop, Completion<LeasePointer> done) const {
  names = shuffled(std::move(names));
  const SeveralLocks locks{std::move(options), names, acquirer(prepare_locks(names)),
                           std::move(stop)};
  const auto start = [locks](Engine& on, Completion<LeasePointer> finished) {
    return start_keyed_pool(on, locks, std::move(finished));
  };
  start_detached<LeasePointer>(engine, start, std::move(done));
}

}  // namespace dexlock
