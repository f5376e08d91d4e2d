#include "failover/last_will.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "os/platform/clock.hpp"
#include "os/process/unit_processes.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kSweepPoll{5};
constexpr std::chrono::seconds kSweepLimit{5};  // what is killed is gone by then, or never
constexpr int kStopTries = 2;
constexpr std::chrono::milliseconds kLate{500};       // for systemd, when there is no time left
constexpr std::chrono::seconds kLookLimit{2};         // after a stop that has failed
constexpr std::chrono::milliseconds kUnitPause{100};  // for what a killed unit does at its end

}  // namespace

LastWill::LastWill(Will will, const PackageTree& tree, Children& children,
                   std::vector<std::string> settings, std::chrono::nanoseconds kill_at)
    : will_(std::move(will)),
      tree_(tree),
      children_(children),
      settings_(std::move(settings)),
      kill_at_(kill_at),
      units_(units_in(will_.stop)) {}

void LastWill::begin(const PackageStep& step, std::chrono::nanoseconds limit) {
  PackageStep limited = step;
  limited.limit = std::min(step.limit, std::max(limit, std::chrono::nanoseconds(0)));
  job_.emplace(limited, tree_, settings_, children_);
}

std::optional<std::string> LastWill::go_on() {
  while (true) {
    if (job_) {
      const auto end = job_->ended();
      if (!end) {
        return std::nullopt;
      }
      job_.reset();
      if (phase_ == Phase::stop) {
        on_stop(*end);
      } else if (phase_ == Phase::look) {
        on_look(*end);
      } else {
        trouble_ = end->status == 0 ? "" : trouble_ + "; the fence command " + trouble_of(*end);
        phase_ = Phase::done;
      }
    } else if (phase_ == Phase::look) {
      if (boot_time() < look_at_) {
        return std::nullopt;
      }
      begin(look_after(will_.stop[at_]).step, look_until_ - boot_time());
    } else if (phase_ == Phase::stop && at_ < will_.stop.size()) {
      stop_next();
    } else if (phase_ == Phase::stop && failed_) {
      failed_ = false;
      at_ = 0;
      if (++tries_ == kStopTries) {
        give_up(trouble_);
      }
    } else if (phase_ == Phase::stop) {
      trouble_.clear();
      phase_ = Phase::sweep;
      sweep_until_ = boot_time() + kSweepLimit;
    } else if (phase_ == Phase::sweep) {
      const ReadFailures failures;
      if (kill_all()) {
        if (boot_time() < sweep_until_) {
          return std::nullopt;
        }
        give_up(why_not_killed(failures));
      } else {
        phase_ = Phase::done;
      }
    } else if (phase_ == Phase::fence) {
      begin(*will_.fence, will_.fence->limit);
    } else {
      return trouble_;
    }
  }
}

bool LastWill::kill_all() const {
  const bool left = tree_.kill();
  return kill_units(units_) || left;
}

void LastWill::stop_next() {
  const PackageStep& step = will_.stop[at_];
  const std::chrono::nanoseconds left = kill_at_ - boot_time();
  const auto units = units_in({step});
  if (left.count() > 0) {
    begin(step, left / static_cast<std::int64_t>(will_.stop.size() - at_));
  } else if (!units.empty()) {
    kill_units(units);
    begin(step, kLate);
  } else if (will_.fence) {
    give_up(trouble_.empty() ? "there was no time left to stop it" : trouble_);
  } else {
    // Without a fence it is stopped late rather than not at all.
    begin(step, step.limit);
  }
}

void LastWill::on_stop(const StepEnd& end) {
  if (end.status == 0) {
    ++at_;
    return;
  }
  const PackageStep& step = will_.stop[at_];
  trouble_ = step.label + ' ' + trouble_of(end);
  const bool same = std::exchange(complaints_[at_], trouble_) == trouble_;
  const auto units = units_in({step});
  const bool unit = !units.empty();
  kill_units(units);  // whatever time it would take
  look_at_ = boot_time();
  look_until_ = look_at_ + kLookLimit;
  if (!unit) {  // the look must not take the time that a KILL needs
    look_until_ = std::min(look_until_, kill_at_);
  }
  if (unit || (!end.timed_out && !same && look_at_ < look_until_)) {
    phase_ = Phase::look;
  } else {
    fail_stop();
  }
}

// What is down had nothing to stop. But if a KILL has not changed what the stop complains of, it is
// something else that cannot be stopped.
void LastWill::on_look(const StepEnd& end) {
  const PackageStep& step = will_.stop[at_];
  if (health_after(step, end) == Health::down) {
    phase_ = Phase::stop;
    ++at_;
  } else if (const auto units = units_in({step}); !units.empty() && boot_time() < look_until_) {
    kill_units(units);
    look_at_ = boot_time() + kUnitPause;
  } else {
    phase_ = Phase::stop;
    fail_stop();
  }
}

void LastWill::fail_stop() {
  failed_ = true;
  tree_.kill();
  ++at_;
}

void LastWill::give_up(const std::string& why) {
  trouble_ = why;
  kill_all();
  phase_ = will_.fence ? Phase::fence : Phase::done;
}

std::chrono::nanoseconds LastWill::next_time() const {
  return job_ ? job_->next_time() : boot_time() + kSweepPoll;
}

}  // namespace dexlock
