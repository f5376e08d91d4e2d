#include "client/engine/renewal_schedule.hpp"

#include <algorithm>
#include <boost/intrusive/set.hpp>
#include <chrono>

#include "client/engine/joint_renewal.hpp"
#include "client/engine/timer.hpp"

namespace dexlock {
namespace {

constexpr int kCohortsInPeriod = 8;
// A burst of each cohort of a period takes half of what may wait for a server.
constexpr std::size_t kBurstsPending = std::size_t{2} * kCohortsInPeriod;
constexpr std::chrono::milliseconds kBetweenBursts{5};
// Fewer save nothing worth a second round trip when their locks have news.
constexpr std::size_t kJointMin = 8;

}  // namespace

class RenewalSchedule::Cohort : public std::enable_shared_from_this<Cohort> {
 public:
  using Clock = std::chrono::steady_clock;

  Cohort(RenewalSchedule& schedule, PeriodAndPhase key, Clock::time_point due)
      : schedule_(schedule),
        key_(std::move(key)),
        timer_(schedule.runtime_, [this] { shared_from_this()->on_timer(); }),
        due_(due) {
    timer_.set(due);
  }
  Cohort(const Cohort&) = delete;
  Cohort& operator=(const Cohort&) = delete;
  ~Cohort() {
    entries_.clear_and_dispose([](Entry* entry) { entry->cohort_ = nullptr; });
  }

  void add(Entry& entry, LockDriver& driver) {
    entry.driver_ = &driver;
    entry.cohort_ = this;
    entries_.insert(entry);
  }

  // May be the end of this.
  void remove(Entry& entry) {
    const auto at = entries_.iterator_to(entry);
    if (next_ == at) {
      ++next_;
    }
    entries_.erase(at);
    if (entries_.empty()) {
      schedule_.cohorts_.erase(PeriodAndPhase(key_));
    }
  }

 private:
  struct ByName {
    bool operator()(const Entry& a, const Entry& b) const {
      return a.driver_->name() < b.driver_->name();
    }
  };
  using Entries = boost::intrusive::multiset<Entry, boost::intrusive::compare<ByName>>;

  void on_timer() {
    const auto present = schedule_.runtime_.steady_now();
    if (next_ == entries_.end() && due_ <= present) {
      const Nanoseconds period = key_.first;
      due_ += ((present - due_) / period + 1) * period;
      next_ = entries_.begin();
      burst();
    } else if (next_ != entries_.end() && may_go_on()) {
      burst();
    }
    timer_.set(next_ == entries_.end() ? std::max(due_, present)
                                       : schedule_.runtime_.steady_now() + kBetweenBursts);
  }

  // The timers of leases stand still in suspend: a renewal tells one that it has run out.
  [[nodiscard]] bool may_go_on() const {
    return schedule_.cluster_.has_answered(asked_) ||
           !next_->driver_->session().holds(schedule_.runtime_.now());
  }

  // A renewal may end any lease, and so remove its entry.
  void burst() {
    Cluster& cluster = schedule_.cluster_;
    const bool jointly = entries_.size() >= kJointMin && cluster.takes_many_beats();
    JointRenewal joint(cluster);
    for (auto left = cluster.pending_max() / kBurstsPending; left > 0 && next_ != entries_.end();
         --left) {
      LockDriver& driver = *(next_++)->driver_;
      if (jointly) {
        joint.add(driver);
      } else {
        driver.renew();
      }
    }
    joint.send();
    asked_ = cluster.asked();
  }

  RenewalSchedule& schedule_;
  PeriodAndPhase key_;
  Timer timer_;
  Entries entries_;
  Entries::iterator next_ = entries_.end();  // of this period
  Clock::time_point due_;                    // the next period
  std::uint64_t asked_ = 0;                  // with the latest burst
};

void RenewalSchedule::Entry::leave() {
  if (cohort_ != nullptr) {
    std::exchange(cohort_, nullptr)->remove(*this);
  }
}

void RenewalSchedule::enter(Entry& entry, LockDriver& driver, Nanoseconds period,
                            Nanoseconds first) {
  entry.leave();
  const Nanoseconds step = period / kCohortsInPeriod;
  auto due = runtime_.steady_now() + std::max(first, step);
  due -= due.time_since_epoch() % step;
  const PeriodAndPhase key(period, due.time_since_epoch() % period);
  auto& cohort = cohorts_[key];
  if (!cohort) {
    cohort = std::make_shared<Cohort>(*this, key, due);
  }
  cohort->add(entry, driver);
}

}  // namespace dexlock
