#include "cli/run/waiting.hpp"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <exception>
#include <functional>
#include <future>
#include <optional>
#include <stop_token>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "cli/run/outer_runs.hpp"
#include "cli/run/waiting_line.hpp"
#include "cli/text/complain.hpp"
#include "client/api/async_calls.hpp"
#include "platform/events.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kShortQueueMax = 64;  // See Waiting::short_queue.

constexpr int kShowAgainMs = 500;
constexpr std::chrono::seconds kSilentWait{1};     // the next in line mostly has it by then
constexpr std::chrono::seconds kSilentOutage{10};  // a restart of a lock server is no news

std::string text_of(const Waiting& waiting) {
  // The counts belong on the first line, before the lines about single servers.
  const auto details = std::min(waiting.why.find(" | "), waiting.why.size());
  std::string text = waiting.why.substr(0, details);
  if (waiting.before > 0) {
    text += ", " + std::to_string(waiting.before) + " ahead in the queue";
  }
  if (waiting.answering < waiting.servers) {
    text += " (" + std::to_string(waiting.answering) + " of " + std::to_string(waiting.servers) +
            " lock servers reachable)";
  }
  return text + waiting.why.substr(details);
}

// Says once, in a log, that it waits, when that has lasted.
class Notice {
 public:
  explicit Notice(std::chrono::seconds silence) : silence_(silence) {}

  void operator()(const Waiting& waiting) {
    const auto now = std::chrono::steady_clock::now();
    since_ = since_.value_or(now);
    if (!told_ && now - *since_ >= silence_) {
      told_ = true;
      complain_at_once("waiting: " + text_of(waiting));
    }
  }

 private:
  std::chrono::seconds silence_;
  std::optional<std::chrono::steady_clock::time_point> since_;
  bool told_ = false;
};

// Once whom it waits for; and each time that no majority answers: that may need somebody.
class LogNotices {
 public:
  // `waits`: that it waits is news.
  explicit LogNotices(bool waits) : waits_(waits) {}

  void operator()(const Waiting& waiting) {
    if (2 * waiting.answering > waiting.servers) {
      outage_ = Notice(kSilentOutage);
      if (waits_) {
        wait_(waiting);
      }
    } else {
      outage_(waiting);
    }
  }

 private:
  bool waits_;
  Notice wait_{kSilentWait};
  Notice outage_{kSilentOutage};
};

using LeaseResult = Result<std::unique_ptr<Lease>>;

// No descriptor, no thread, no memory left.
LeaseResult cannot_wait(const std::exception& error) {
  return fail(Errc::io, std::string("cannot wait for the lock: ") + error.what());
}

// What the lock's wait comes to.
class LockWait {
 public:
  LockWait(const RunOptions& options, const std::stop_token& stop) {
    try {
      const auto at_once = [](const std::function<void()>& call) { call(); };
      const auto done = [this](LeaseResult result) { end(std::move(result)); };
      if (!options.any.empty()) {
        async_acquire_any(options.lease, names_asked_for(options), at_once, done, stop);
      } else if (!options.also.empty()) {
        async_acquire_all(options.lease, options.also, at_once, done, stop);
      } else {
        async_acquire_job(options.lease, options.job, at_once, done, stop);
      }
    } catch (const std::exception& error) {
      end(cannot_wait(error));
    }
  }
  LockWait(const LockWait&) = delete;
  LockWait& operator=(const LockWait&) = delete;

  // Readable when the outcome is there.
  [[nodiscard]] int fd() const { return ended_.fd(); }
  [[nodiscard]] LeaseResult outcome() { return outcome_.get_future().get(); }

 private:
  // The last that is done with this on whatever thread: then it may go.
  void end(LeaseResult result) {
    outcome_.set_value(std::move(result));
    ended_.wake();
  }

  static Waker make_waker() {
    Waker waker;
    if (waker.fd() < 0) {
      throw std::system_error(errno, std::generic_category());
    }
    return waker;
  }

  const Waker ended_ = make_waker();
  std::promise<LeaseResult> outcome_;
};

}  // namespace

Acquired wait_for_lock(RunOptions& options, const CaughtSignals& signals) {
  const bool on_terminal = WaitingLine::possible() && !options.verbose;
  WaitingLine line("waiting for " +
                   (options.any.empty() ? options.lease.name : "any of the listed locks"));
  if (on_terminal) {
    options.lease.on_wait = [&line](const Waiting& waiting) {
      line.tell(text_of(waiting), waiting.takeover);
    };
  } else if (options.verbose) {
    options.lease.on_wait = [last = std::string()](const Waiting& waiting) mutable {
      if (const std::string text = text_of(waiting); text != last) {
        complain_at_once("waiting: " + text);
        last = text;
      }
    };
  } else {
    options.lease.on_wait = LogNotices(options.job.once.empty());
  }
  if (options.job.waiting_max) {
    options.lease.on_wait = [told = std::move(options.lease.on_wait),
                             limit = *options.job.waiting_max,
                             warned = false](const Waiting& waiting) mutable {
      if (!waiting.queues && !std::exchange(warned, true)) {
        complain_at_once(
            "--waiting-max has no effect because SSH servers do not keep a queue unless dex-lock "
            "is installed on them");
      }
      if (waiting.short_queue && limit > kShortQueueMax && !std::exchange(warned, true)) {
        complain_at_once(
            "--waiting-max above 64 may have no effect because a lock server runs dex-lock 0.2.0 "
            "or older, which queues only 64 waiters; upgrade the lock servers");
      }
      told(waiting);
    };
  }
  std::stop_source stop;
  std::string for_itself;  // the lock; written before the outcome is there
  // A pool can only wait for itself if enclosing runs hold all of its locks.
  const auto pool = options.any.empty() ? std::vector<std::string>() : names_asked_for(options);
  if (std::ranges::all_of(pool, is_held_by_outer_run)) {
    options.lease.on_wait = [&, sharing = options.lease.sharing,
                             told = std::move(options.lease.on_wait)](const Waiting& waiting) {
      if (waits_for_outer_run(waiting, sharing)) {
        for_itself = waiting.name;
        stop.request_stop();
      } else {
        told(waiting);
      }
    };
  }
  // Replacing the enclosing run would stop this one too. A plain wait detects the mistake instead.
  if (options.job.replace && is_held_by_outer_run(options.lease.name)) {
    options.job.replace = false;
    options.job.replaceable = true;
    options.job.order.reset();
  }
  std::optional<int> ended_by;
  LockWait wait(options, stop.get_token());
  std::array<pollfd, 2> watched{pollfd{signals.fd(), POLLIN, 0}, pollfd{wait.fd(), POLLIN, 0}};
  while (watched[1].revents == 0) {
    ::poll(watched.data(), watched.size(), on_terminal ? kShowAgainMs : -1);
    if (on_terminal && !ended_by) {
      line.show();
    }
    while (const auto signal = signals.next()) {
      if (ends_the_wait(*signal)) {
        ended_by = signal;
        stop.request_stop();
      }
    }
  }
  Acquired acquired{.lease = wait.outcome(), .signal = ended_by};
  if (!for_itself.empty() && !acquired.lease) {
    acquired.lease =
        fail(Errc::held_by_other, "lock " + for_itself +
                                      " is held by the enclosing dex-lock run, so waiting for it "
                                      "would deadlock; remove one of the two run commands");
  }
  return acquired;
}

}  // namespace dexlock
