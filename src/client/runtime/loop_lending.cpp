#include "client/runtime/loop_lending.hpp"

#include <pthread.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <optional>
#include <utility>

#include "net/socket_stream.hpp"
#include "os/platform/quiet_thread.hpp"
#include "os/platform/wakeup.hpp"

namespace dexlock {
namespace {

class CancellationDisabled {
 public:
  CancellationDisabled() { ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before_); }
  ~CancellationDisabled() { ::pthread_setcancelstate(before_, &before_); }
  CancellationDisabled(const CancellationDisabled&) = delete;
  CancellationDisabled& operator=(const CancellationDisabled&) = delete;

 private:
  int before_ = 0;
};

}  // namespace

struct LoopLending::Call {
  Clock::time_point limit;
  bool is_done = false;  // Only the thread that runs the loop uses this.
  Wakeup may_return{};
};

LoopLending::LoopLending(boost::asio::io_context& loop, Conditions conditions)
    : loop_(loop), conditions_(std::move(conditions)) {}

void LoopLending::run() {
  while (!stopped_) {
    may_pause_ = true;
    loop_.run();
    may_pause_ = false;
    loop_.restart();
    if (Call* const call = std::exchange(finished_, nullptr)) {
      pause_after(*call);
      boost::asio::post(loop_, conditions_.run_timers);
    }
  }
}

void LoopLending::stop() {
  stopped_ = true;
  loop_.stop();
}

void LoopLending::post(Task task) {
  const MutexLock lock(mutex_);
  if (runner_ != Runner::borrower) {
    if (runner_ == Runner::nobody) {
      resume();
    }
    disturbed_ = true;
    boost::asio::post(loop_, std::move(task));
  } else if (borrower_ == std::this_thread::get_id()) {
    own_tasks_.push_back(std::move(task));
  } else {
    deferred_.push_back(std::move(task));
    disturbed_ = true;
    boost::asio::post(loop_, [] {});  // This wakes the borrower.
  }
}

void LoopLending::wait(const std::function<void(Task done)>& start) {
  Call call{.limit = Clock::now() + conditions_.limit};
  const auto start_call = [&] { start([this, &call] { on_done(call); }); };
  const CancellationDisabled uncancellable;
  const Loan loan = borrow(call, std::cref(start_call));
  if (loan == Loan::refused) {
    start_call();
  }
  if (loan != Loan::finished) {
    call.may_return.wait();
  }
}

// An exception from the loop ends the program here, as it does on the background thread.
LoopLending::Loan LoopLending::borrow(Call& call, const Task& start) noexcept {
  std::optional<AllSignalsBlocked> blocked;
  MutexLock lock(mutex_);
  if (runner_ != Runner::nobody || !conditions_.is_unshared()) {
    return Loan::refused;
  }
  blocked.emplace();
  runner_ = Runner::borrower;
  borrower_ = std::this_thread::get_id();
  lock.unlock();

  borrowing_ = &call;
  start();
  run_until_done(call);
  // If replies are always ready, only the background thread gets to run a timer that is due.
  const bool is_idle =
      call.is_done && run_ready_tasks(call.limit) && Clock::now() < conditions_.next_timer();
  const bool is_done = call.is_done;
  borrowing_ = nullptr;

  lock.lock();
  if (is_idle && !disturbed_) {
    begin_pause();
  } else {
    for (std::vector<Task>* tasks : {&own_tasks_, &deferred_}) {
      for (Task& task : std::exchange(*tasks, {})) {
        boost::asio::post(loop_, std::move(task));
      }
    }
    resume();
  }
  return is_done ? Loan::finished : Loan::returned_early;
}

// Newly posted tasks wait for the next call, so they cannot delay messages indefinitely.
void LoopLending::run_own_tasks() {
  if (own_tasks_.empty()) {
    return;
  }
  own_tasks_thread_.store(std::this_thread::get_id(), std::memory_order_relaxed);
  SocketStream::write_after([this] {
    const std::size_t count = own_tasks_.size();
    for (std::size_t i = 0; i < count; ++i) {
      std::exchange(own_tasks_[i], nullptr)();
    }
    own_tasks_.erase(own_tasks_.begin(), own_tasks_.begin() + static_cast<std::ptrdiff_t>(count));
  });
  own_tasks_thread_.store({}, std::memory_order_relaxed);
}

// Messages go before timers, so that a reply counts even if this thread was slow to read it.
void LoopLending::run_until_done(const Call& call) {
  while (!call.is_done && !disturbed_ && Clock::now() < call.limit) {
    if (!own_tasks_.empty()) {
      run_own_tasks();
      if (!own_tasks_.empty()) {
        loop_.poll_one();
      }
    } else if (loop_.run_one_until(std::min(call.limit, conditions_.next_timer())) == 0 &&
               loop_.poll_one() == 0) {
      boost::asio::post(loop_, conditions_.run_timers);
      loop_.poll_one();
    }
  }
}

void LoopLending::on_done(Call& call) {
  call.is_done = true;
  if (&call == borrowing_) {
    return;
  }
  if (may_pause_ && conditions_.is_unshared() && Clock::now() < call.limit) {
    may_pause_ = false;
    finished_ = &call;
    loop_.stop();
  } else {
    call.may_return.post();
  }
}

// Returns true if no task is left. Requests that a call leaves behind are sent in this way.
bool LoopLending::run_ready_tasks(Clock::time_point limit) {
  while (!disturbed_ && !stopped_ && conditions_.is_unshared() && Clock::now() < limit) {
    run_own_tasks();
    if (loop_.poll_one() == 0 && own_tasks_.empty()) {
      return true;
    }
  }
  return false;
}

// The caller returns only after the pause has begun, or its next call could come too early.
void LoopLending::pause_after(Call& call) {
  MutexLock lock(mutex_);
  disturbed_ = false;
  lock.unlock();
  const bool is_idle = run_ready_tasks(call.limit);
  lock.lock();
  if (is_idle && !disturbed_) {
    begin_pause();
  }
  lock.unlock();
  call.may_return.post();
  lock.lock();
  while (runner_ != Runner::background) {
    const auto now = Clock::now();
    if (runner_ == Runner::nobody && now >= pause_ends_) {
      runner_ = Runner::background;
    } else {
      sleeps_until_ = runner_ == Runner::nobody ? pause_ends_ : now + conditions_.limit;
      const auto until = sleeps_until_;
      resumed_.wait_until(lock, until);
    }
  }
}

void LoopLending::begin_pause() {
  runner_ = Runner::nobody;
  pause_ends_ = std::min(Clock::now() + conditions_.limit, conditions_.next_timer());
  if (pause_ends_ < sleeps_until_) {
    resumed_.notify_one();
  }
}

void LoopLending::resume() {
  runner_ = Runner::background;
  resumed_.notify_one();
}

}  // namespace dexlock
