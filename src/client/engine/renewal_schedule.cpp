#include "client/engine/renewal_schedule.hpp"

#include <algorithm>
#include <boost/intrusive/set.hpp>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/engine/cluster.hpp"
#include "client/engine/lock_driver.hpp"
#include "client/engine/timer.hpp"
#include "protocol/wire/brief_beats.hpp"

namespace dexlock {
namespace {

constexpr int kCohortsInPeriod = 8;
// A burst of each cohort of a period takes half of what may wait for a server.
constexpr std::size_t kBurstsPending = std::size_t{2} * kCohortsInPeriod;
constexpr std::chrono::milliseconds kBetweenBursts{5};
// Fewer save nothing worth a second round trip when their locks have news.
constexpr std::size_t kJointMin = 8;

}  // namespace

// Renews many locks by one request to each server. A lock that needs whole answers gets a
// heartbeat of its own.
//
// Invariants:  a lease counts from an instant before its heartbeat left.
class JointRenewal {
 public:
  // Requires: cluster.servers().takes_many_beats().
  explicit JointRenewal(Cluster& cluster) : cluster_(cluster) {}

  // The driver may tell events from here, and may end at any time. Requires: it saves nothing.
  void add(LockDriver& driver);
  // What has not left yet.
  void send();

 private:
  struct Member {
    LockDriver* driver;
    std::shared_ptr<const bool> alive;
    AttemptId attempt;
  };
  using Members = std::vector<Member>;

  static void on_noted(const Runtime& runtime, const Members& members, std::size_t server,
                       const BeatsNoted& noted);

  Cluster& cluster_;
  Instant start_;
  Nanoseconds lease_{};  // The locks of a cohort have the same one.
  std::string list_;
  Members members_;
};

void JointRenewal::add(LockDriver& driver) {
  if (members_.empty()) {
    start_ = cluster_.runtime().now();
    lease_ = driver.lease_;
  }
  const auto renewal = driver.session_.renew_briefly(start_);
  if (!renewal) {
    driver.renew();
    return;
  }
  append_brief_beat(list_, driver.name(), renewal->beat);
  members_.push_back({&driver, driver.alive_.watch(), renewal->attempt});
  if (members_.size() == kBriefBeatsMax || !has_room_for_beat(list_)) {
    send();
  }
}

void JointRenewal::send() {
  if (members_.empty()) {
    return;
  }
  const auto members = std::make_shared<const Members>(std::exchange(members_, {}));
  const auto beats = std::make_shared<const ManyBeats>(
      std::exchange(list_, {}),
      [members, &runtime = cluster_.runtime()](std::size_t server, const BeatsNoted& noted) {
        on_noted(runtime, *members, server, noted);
      });
  const auto asker = std::make_shared<const Requester>(
      "",
      [members](std::size_t server, AttemptId, const Reply& fault) {
        for (const auto& [driver, alive, attempt] : *members) {
          if (*alive) {
            driver->carry_out(driver->session_.on_reply(server, attempt, fault, driver->now_()));
          }
        }
      },
      lease_);
  for (std::size_t server = 0; server < cluster_.size(); ++server) {
    cluster_.request(asker, server, beats);
  }
}

// A lease that has run out must not come back, and a handler may take any amount of time. The
// clock is therefore read again after each event.
void JointRenewal::on_noted(const Runtime& runtime, const Members& members, std::size_t server,
                            const BeatsNoted& noted) {
  const bool fits = noted.marks.size() == members.size();
  Instant present = runtime.now();
  for (std::size_t at = 0; at < members.size(); ++at) {
    const auto& [driver, alive, attempt] = members[at];
    if (!*alive) {
      continue;
    }
    const SessionOutput output = driver->session_.on_brief_reply(
        server, attempt, fits && noted.marks[at] == BeatsNoted::kYes, present);
    if (!output.events.empty() || !output.sends.empty()) {
      driver->carry_out(output);
      present = runtime.now();
    }
  }
}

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
  ~Cohort() {
    entries_.clear_and_dispose([](Entry* entry) { entry->cohort_ = nullptr; });
  }

  void add(Entry& entry, LockDriver& driver) {
    entry.driver_ = &driver;
    entry.cohort_ = this;
    entries_.insert(entry);
  }

  void renew_early(Nanoseconds pause) {
    early_ = std::min(early_, began_ + pause);
    if (next_ == entries_.end() && early_ < timer_.expiry()) {
      timer_.set(early_);
    }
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
    if (next_ == entries_.end() && std::min(due_, early_) <= present) {
      if (const Nanoseconds period = key_.first; due_ <= present) {
        due_ += ((present - due_) / period + 1) * period;
      }
      early_ = Clock::time_point::max();
      began_ = present;
      next_ = entries_.begin();
      burst();
    } else if (next_ != entries_.end() && may_go_on()) {
      burst();
    }
    timer_.set(next_ == entries_.end() ? std::max(std::min(due_, early_), present)
                                       : schedule_.runtime_.steady_now() + kBetweenBursts);
  }

  // The timers of leases stand still in suspend: a renewal tells one that it has run out.
  [[nodiscard]] bool may_go_on() const {
    return schedule_.cluster_.load().has_answered(asked_) ||
           !next_->driver_->session().holds(schedule_.runtime_.now());
  }

  // A renewal may end any lease, and so remove its entry.
  void burst() {
    Cluster& cluster = schedule_.cluster_;
    const bool jointly = entries_.size() >= kJointMin && cluster.servers().takes_many_beats();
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
    asked_ = cluster.next_request_id();
  }

  RenewalSchedule& schedule_;
  PeriodAndPhase key_;
  Timer timer_;
  Entries entries_;
  Entries::iterator next_ = entries_.end();  // of this period
  Clock::time_point due_;                    // the next period
  Clock::time_point began_;                  // The latest renewal began at this time.
  Clock::time_point early_ = Clock::time_point::max();
  std::uint64_t asked_ = 0;  // with the latest burst
};

void RenewalSchedule::Entry::leave() {
  if (cohort_ != nullptr) {
    std::exchange(cohort_, nullptr)->remove(*this);
  }
}

void RenewalSchedule::Entry::renew_early(Nanoseconds pause) {
  if (cohort_ != nullptr) {
    cohort_->renew_early(pause);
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
