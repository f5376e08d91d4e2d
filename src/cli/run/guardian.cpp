#include "cli/run/guardian.hpp"

#include <poll.h>
#include <signal.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "cli/run/sentinel.hpp"
#include "cli/text/complain.hpp"
#include "client/api/server_condition.hpp"

namespace dexlock {
namespace {

// While what was killed has not vanished yet, and while a stop is awaited, it is looked at so
// often; and where there are many processes to look through, it rests for nine tenths of the time.
constexpr std::chrono::milliseconds kLeftPoll{20};
constexpr std::chrono::milliseconds kSlowLeftPoll{200};
constexpr int kRest = 9;

constexpr std::chrono::milliseconds kLastMeal{20};  // before it may be fed no more

}  // namespace

Guardian::Guardian(const Watched& watched, GuardedProcess& process,
                   std::optional<std::chrono::milliseconds> limit, const Watchdog* watchdog)
    : watched_(watched),
      options_(watched.options),
      lease_(watched.lease),
      process_(process),
      limit_(limit),
      watchdog_(watchdog),
      started_at_(boot_time()),
      woke_at_(started_at_),
      ladder_(ladder_of(options_)) {}

void Guardian::watch() {
  while (!finished()) {
    step_ladder();
    tell_time();
    warn();
    hear();
    limit_time();
    feed_watchdog();
    if (finished()) {
      break;
    }
    wait();
    pass_signals();
    process_.reap();
    if (!finished()) {
      process_.keep_guarded();
    }
    if (process_.take_stopped()) {
      stop_with_it();
    }
  }
  ended_at_ = elapsed();
  if (process_.overdue() && !stopping_) {
    complain_at_once("lock " + options_.lease.name +
                     " is lost: this process was paused for too long (by a suspend, SIGSTOP or "
                     "overload); the command was killed during the pause");
  }
  // A command that was being stopped has ended only when its last process is gone. The sentinel
  // reports that moment if it killed the command itself.
  if (process_.overdue() || (!stopping_ && !too_long_ && !process_.unguarded())) {
    ended_at_ -= boot_time() - process_.ended_at();
  }
}

bool Guardian::lost() const {
  return stopping_ || process_.overdue() || ended_at_ >= nanoseconds(options_.lease.timeout);
}

bool Guardian::finished() const {
  const bool all_must_go = stopping_ || too_long_ || process_.unguarded() || ended_late();
  return process_.ended() && !(all_must_go && process_.anything_left());
}

// By itself, but when the lease was over already: this process was stopped, or starved.
bool Guardian::ended_late() const {
  return process_.ended() && !process_.overdue() &&
         elapsed() - (boot_time() - process_.ended_at()) >= nanoseconds(options_.lease.timeout);
}

// Time since the lease began. Once the command is being stopped a renewal that comes late changes
// nothing any more: the ladder goes on from where it began.
std::chrono::nanoseconds Guardian::elapsed() const {
  return stopping_ ? stopping_from_ + (boot_time() - stopping_at_) : lease_.elapsed();
}

// Sends the new deadline to the sentinel and to the command. The sentinel kills the command if no
// newer one arrives in time.
void Guardian::tell_time() {
  const nanoseconds began = boot_time() - elapsed();
  process_.set_deadline(began + ladder_.kill_at);
  watched_.deadline_file.set(stopping_ ? nanoseconds(0) : began + ladder_.signal_at);
}

std::chrono::nanoseconds Guardian::age() const { return boot_time() - started_at_; }

// Once for each time that renewals begin to fail.
void Guardian::warn() {
  const bool degraded = !stopping_ && elapsed() >= ladder_.degraded_at;
  if (degraded && !warned_ && !options_.hooks.on_degraded.empty()) {
    degraded_.emplace("--on-degraded", options_.hooks.on_degraded, watched_.settings,
                      options_.hooks.limit);
  }
  warned_ = degraded;
  if (degraded_ && degraded_->ended()) {
    degraded_.reset();
  }
}

// Who gives way to somebody newer has as long to stop as if its own time were over.
void Guardian::hear() {
  for (Wanted& wanted : watched_.wanted.take()) {
    if (wanted.replace && !replaced_by_ && (options_.job.replace || options_.job.replaceable)) {
      replaced_by_ = wanted.who;
      limit_ = std::min(limit_.value_or(age()), age());
    }
    unheard_ = std::move(wanted);
  }
  if (asked_ && asked_->ended()) {
    asked_.reset();
  }
  if (unheard_ && !asked_ && !stopping_ && !options_.hooks.on_wanted.empty()) {
    std::vector<std::string> settings = watched_.settings;
    settings.push_back("DEXLOCK_WANTED_BY=" + unheard_->who);
    settings.push_back("DEXLOCK_WANTED_MESSAGE=" + unheard_->message);
    asked_.emplace("--on-wanted", options_.hooks.on_wanted, settings, options_.hooks.limit);
    unheard_.reset();
  }
}

// Once the command is being stopped the watchdog has its last meal.
void Guardian::feed_watchdog() const {
  if (watchdog_ != nullptr && !stopping_ && may_feed(elapsed(), watchdog_->time(), ladder_)) {
    watchdog_->feed();
  }
}

// It holds the lock until all of it is gone.
void Guardian::limit_time() {
  const bool in_time = !limit_ || age() < *limit_;
  if (in_time || stopping_ || (process_.reap() && !too_long_)) {
    return;
  }
  const bool kill = age() >= *limit_ + (ladder_.kill_at - ladder_.signal_at);
  if (kill) {
    process_.signal_all(SIGKILL);
  } else if (options_.signals_command_alone && !process_.ended()) {
    if (!too_long_) {
      process_.signal_command(options_.signal);
    }
  } else if (!std::exchange(all_asked_to_stop_, true)) {
    // With --signals-to command, this reaches the processes that the command has left behind.
    process_.signal_all(options_.signal);
  }
  too_long_ = true;
}

void Guardian::step_ladder() {
  const nanoseconds so_far = elapsed();
  // This process may just have been paused, so it checks the command after it has read the clock.
  const bool begins = !stopping_ && (!lease_.holds() || so_far >= ladder_.signal_at) &&
                      (!process_.reap() || too_long_ || ended_late());
  if (begins) {
    stopping_at_ = boot_time();
    stopping_from_ = so_far;
    stopping_ = true;
    // A stopped command must not wake up for a polite signal when its time is over.
    process_.signal_all(so_far < ladder_.kill_at ? options_.signal : SIGKILL);
  }
  if ((stopping_ && (so_far >= ladder_.kill_at || options_.signal == SIGKILL)) ||
      process_.unguarded()) {
    process_.signal_all(SIGKILL);
  }
  if (begins) {
    const std::string why = pauses_.explain_loss(loss_summary(lease_), stopping_at_,
                                                 stopping_at_ - so_far, options_.lease.timeout);
    complain_at_once("lock " + options_.lease.name + " is lost: " + why + "; stopping the command" +
                     renewal_problems(lease_));
    tell_who_refuses();
  }
}

void Guardian::tell_who_refuses() {
  if (const auto other = process_.of_another_user()) {
    complain_at_once("cannot stop process " + std::to_string(other->pid) + " (" + other->command +
                     "), which runs as another user; run dex-lock itself as that user");
  }
}

// Until the next rung of the ladder, on a clock that runs through suspend, or whatever happens
// before.
void Guardian::wait() {
  const nanoseconds next = (stopping_ ? ladder_.kill_at : ladder_.signal_at) - elapsed();
  // What depends on the latest renewal is told with each, and whether one came.
  const nanoseconds renewal = nanoseconds(options_.lease.timeout) / 5;
  nanoseconds pause = std::clamp(next, nanoseconds(1), renewal);
  if (watchdog_ != nullptr) {
    // Its last meal as late as it may be, so that it bites behind the ladder's end.
    const nanoseconds last = ladder_.gone_by - watchdog_->time() - elapsed() - kLastMeal;
    pause = std::min(pause, nanoseconds(watchdog_->time()) / 2);
    pause = last.count() > 0 ? std::min(pause, last) : pause;
  }
  if (limit_ && !too_long_ && !stopping_) {
    pause = std::clamp(*limit_ - age(), nanoseconds(1), pause);
  }
  if (stopping_ || too_long_ || process_.unguarded()) {
    // A long rest after SIGKILL would make a command that stopped in time appear to be late.
    const bool is_decisive = stopping_ && next.count() <= 0 && elapsed() < ladder_.gone_by;
    const nanoseconds rest = std::clamp<nanoseconds>(kRest * (boot_time() - woke_at_), kLeftPoll,
                                                     is_decisive ? kLeftPoll : kSlowLeftPoll);
    pause = next.count() > 0 ? std::min(pause, rest) : rest;
  }
  if (asked_) {
    pause = std::clamp(asked_->next_check(), nanoseconds(1), pause);
  }
  std::array<pollfd, 5> watched{pollfd{watched_.signals.fd(), POLLIN, 0},
                                pollfd{watched_.wanted.fd(), POLLIN, 0},
                                pollfd{asked_ ? asked_->fd() : -1, POLLIN, 0},
                                pollfd{stopping_ ? -1 : lease_.loss_fd(), POLLIN, 0},
                                pollfd{process_.ended() ? -1 : process_.news_fd(), POLLIN, 0}};
  const nanoseconds now = boot_time();
  pauses_.plan(now, now + pause);
  timer_.poll_until(watched, now + pause);
  woke_at_ = boot_time();
}

void Guardian::pass_signals() {
  while (const auto signal = watched_.signals.next()) {
    // A job may survive SIGHUP and finish, so SIGHUP must not hide an earlier signal.
    if (ends_the_wait(*signal) && (!told_to_end_ || *signal != SIGHUP)) {
      told_to_end_ = signal;
    }
    if (process_.reap()) {
      continue;
    }
    if (options_.signals_command_alone) {
      process_.signal_command(*signal);
    } else {
      process_.signal_all(*signal);
    }
  }
}

// Job control: the guardian stops with its command, so that the shell sees one stopped job.
void Guardian::stop_with_it() {
  if (stopping_ || too_long_) {
    process_.signal_all(SIGCONT);
    return;
  }
  process_.take_terminal();
  ::raise(SIGSTOP);
  // Going on: first of all the lease, then the command, if it has not been killed meanwhile.
  if (!process_.reap() && lease_.holds() && elapsed() < ladder_.signal_at) {
    process_.give_terminal();
    process_.signal_all(SIGCONT);
  }
}

}  // namespace dexlock
