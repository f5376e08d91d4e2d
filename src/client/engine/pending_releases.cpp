#include "client/engine/pending_releases.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "client/engine/lock_driver.hpp"
#include "client/engine/quorum_status.hpp"

namespace dexlock {
namespace {

// These bound the memory and the traffic of a program that keeps trying during a long outage.
constexpr std::size_t kPendingReleasesMax = 10'000;
constexpr std::size_t kRetryingReleasesMax = 256;
// After this long, a release no longer keeps the connections to dead servers open.
constexpr std::chrono::hours kPendingReleaseLimit{1};

bool ends_pending_release(const Event& event) {
  return std::holds_alternative<Released>(event) || std::holds_alternative<Closed>(event) ||
         std::holds_alternative<AlarmRaised>(event);
}

// A client that the servers have never let in has no ticket there.
bool may_stay_queued(const LockDriver& driver) {
  return driver.session().is_leaving_queue() && driver.has_had_access();
}

}  // namespace

struct PendingReleases::Entry {
  Entry(PendingReleases& all, Release the_release)
      : release(std::move(the_release)),
        is_waiter(may_stay_queued(*release.driver)),
        added(all.cluster_.runtime().steady_now()),
        timer(all.cluster_.runtime(), [&all, this] { all.check(*this); }) {}

  Release release;
  bool is_waiter;
  SteadyTime added;
  Timer timer;
  bool is_retrying = false;
  bool has_ended = false;
};

PendingReleases::PendingReleases(Cluster& cluster, std::function<void(State)> on_change,
                                 std::function<void(const std::string&)> on_warning)
    : cluster_(cluster), on_change_(std::move(on_change)), on_warning_(std::move(on_warning)) {}

PendingReleases::~PendingReleases() = default;

void PendingReleases::add(Release release) {
  if (size_ == kPendingReleasesMax) {
    warn_of(*release.driver);
    return;
  }
  const std::string name = release.driver->name();
  auto& entries = locks_[name];
  Entry& entry = entries.emplace_back(*this, std::move(release));
  ++size_;
  waiters_ += entry.is_waiter ? 1U : 0U;
  awaited_ += entry.release.time_left ? 1U : 0U;
  // The timer removes the entry, because the driver may be in the middle of a call.
  const auto end_if = [this, &entry](bool has_ended) {
    if (has_ended) {
      entry.has_ended = true;
      entry.timer.set(cluster_.runtime().steady_now());
    }
  };
  entry.release.driver->set_handlers(
      {.on_event = [end_if](const Event& event) { end_if(ends_pending_release(event)); },
       .save = {},
       .on_fault = [this, &entry, end_if] { end_if(is_useless(entry)); }});
  entry.release.driver->set_paused(true);
  entry.timer.set(entry.added);
  if (entries.size() == 1) {
    paused_locks_.push_back(name);
    resume_next();
  }
  publish();
}

void PendingReleases::clear() {
  locks_.clear();
  paused_locks_.clear();
  size_ = retrying_ = awaited_ = waiters_ = 0;
  publish();
}

// Servers that refuse this client or have lost their stores will not accept the release either.
// A store that has no room for the lock's name has granted nothing.
bool PendingReleases::is_useless(const Entry& entry) const {
  const std::string& name = entry.release.driver->name();
  const auto permanent = permanent_error(cluster_, name);
  return !explain_replaced_store(cluster_).empty() || cluster_.discovery().has_lost_majority() ||
         (permanent && permanent->code == Errc::store_full) ||
         (is_quorum_hopeless(cluster_, name, SteadyTime::min()) &&
          must_correct(explain_no_quorum(cluster_, name).code));
}

void PendingReleases::check(Entry& entry) {
  const SteadyTime end = entry.added + kPendingReleaseLimit;
  auto& time_left = entry.release.time_left;
  if (entry.has_ended || cluster_.runtime().steady_now() >= end || is_useless(entry)) {
    warn_of(*entry.release.driver);
    remove(entry);
  } else if (const auto left = time_left ? time_left() : std::chrono::milliseconds(0);
             left.count() > 0) {
    entry.timer.set_after(left);
  } else {
    awaited_ -= std::exchange(time_left, nullptr) ? 1U : 0U;
    entry.timer.set(end);
  }
  publish();
}

void PendingReleases::remove(const Entry& entry) {
  const auto lock = locks_.find(entry.release.driver->name());
  auto& entries = lock->second;
  const bool was_retrying = entry.is_retrying;
  --size_;
  waiters_ -= entry.is_waiter ? 1U : 0U;
  retrying_ -= was_retrying ? 1U : 0U;
  awaited_ -= entry.release.time_left ? 1U : 0U;
  entries.erase(std::ranges::find_if(entries, [&](const Entry& one) { return &one == &entry; }));
  if (entries.empty()) {
    if (!was_retrying) {
      std::erase(paused_locks_, lock->first);
    }
    locks_.erase(lock);
  } else if (was_retrying) {
    paused_locks_.push_back(lock->first);
  }
  resume_next();
}

void PendingReleases::resume_next() {
  while (retrying_ < kRetryingReleasesMax && !paused_locks_.empty()) {
    Entry& entry = locks_.at(paused_locks_.front()).front();
    paused_locks_.pop_front();
    entry.is_retrying = true;
    ++retrying_;
    entry.release.driver->set_paused(false);
    if (entry.release.start) {
      entry.release.start(*entry.release.driver);
    }
  }
}

void PendingReleases::publish() {
  const State state = awaited_ > 0 ? State::awaited : size_ > 0 ? State::overdue : State::none;
  const bool have_waiters_changed = std::exchange(had_waiters_, has_waiters()) != has_waiters();
  if ((std::exchange(state_, state) != state || have_waiters_changed) && on_change_) {
    on_change_(state);
  }
}

// A store that has been replaced has lost the queue too.
void PendingReleases::warn_of(const LockDriver& dropped) const {
  if (on_warning_ && may_stay_queued(dropped) && explain_replaced_store(cluster_).empty()) {
    on_warning_(kStillQueuedWarning);
  }
}

}  // namespace dexlock
