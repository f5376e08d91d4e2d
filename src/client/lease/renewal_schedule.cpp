#include "client/lease/renewal_schedule.hpp"

#include <algorithm>
#include <boost/asio/steady_timer.hpp>
#include <boost/intrusive/set.hpp>
#include <chrono>

#include "client/host/clock.hpp"
#include "client/joint_renewal.hpp"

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

  Cohort(RenewalSchedule& schedule, PeriodAndPhase key)
      : schedule_(schedule), key_(std::move(key)), timer_(schedule.loop_) {}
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

  void begin_at(Clock::time_point due) {
    wake(due, [this, due] {
      const Nanoseconds period = key_.first;
      again_ = due + ((Clock::now() - due) / period + 1) * period;
      next_ = entries_.begin();
      burst();
    });
  }

 private:
  struct ByName {
    bool operator()(const Entry& a, const Entry& b) const {
      return a.driver_->name() < b.driver_->name();
    }
  };
  using Entries = boost::intrusive::multiset<Entry, boost::intrusive::compare<ByName>>;

  void wake(Clock::time_point at, std::function<void()> what) {
    timer_.expires_at(at);
    timer_.async_wait([weak = weak_from_this(), what = std::move(what)](const auto& error) {
      if (const auto self = weak.lock(); self && !error) {
        what();
      }
    });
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
    if (next_ == entries_.end()) {
      begin_at(again_);
    } else {
      burst_behind(cluster.asked());
    }
  }

  void burst_behind(std::uint64_t asked) {
    wake(Clock::now() + kBetweenBursts, [this, asked] {
      // The timers of leases stand still in suspend: a renewal tells one that it has run out.
      const bool lapsed = next_ != entries_.end() && !next_->driver_->session().holds(now());
      if (lapsed || schedule_.cluster_.has_answered(asked)) {
        burst();
      } else {
        burst_behind(asked);
      }
    });
  }

  RenewalSchedule& schedule_;
  PeriodAndPhase key_;
  boost::asio::steady_timer timer_;
  Entries entries_;
  Entries::iterator next_ = entries_.end();  // of this period
  Clock::time_point again_;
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
  auto due = Cohort::Clock::now() + std::max(first, step);
  due -= due.time_since_epoch() % step;
  const PeriodAndPhase key(period, due.time_since_epoch() % period);
  auto& cohort = cohorts_[key];
  if (!cohort) {
    cohort = std::make_shared<Cohort>(*this, key);
    cohort->begin_at(due);
  }
  cohort->add(entry, driver);
}

}  // namespace dexlock
