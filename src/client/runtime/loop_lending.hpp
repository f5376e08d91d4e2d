// Lets a blocking call run a background thread's event loop on its own thread. This saves the two
// thread switches of each call, which dominate the cost for a program with one lock.
//
// After a quick call, the background thread pauses for a moment instead of returning to the loop.
// A call that begins during the pause borrows the loop. The background thread resumes when no call
// has come, when a timer is due, when a call takes long, or when any other task is posted. For the
// engine, a pause is therefore the same as a short delay in the network.
//
// Invariants:  one thread at a time runs the loop, and the mutex orders these threads;
//              a borrower has all signals blocked and cannot be cancelled;
//              a borrower never runs a task that another thread has posted since the pause began.
// Threads:     any, except where noted.
#pragma once

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <thread>
#include <vector>

#include "os/mutex.hpp"

namespace dexlock {

class LoopLending {
 public:
  using Task = std::function<void()>;
  using Clock = std::chrono::steady_clock;

  // This limits both a pause and a loan, so it is the longest delay of a message or a signal. A
  // shorter time would wake the background thread of a busy program more often.
  static constexpr std::chrono::milliseconds kUsualLimit{50};

  struct Conditions {
    // Returns true if the loop serves nothing but the caller, and so cannot call the program.
    std::function<bool()> is_unshared;
    // Returns when the first timer expires. It is called by the thread that runs the loop.
    std::function<Clock::time_point()> next_timer;
    // Runs the timers that are due, and schedules the others unless the loop is borrowed.
    Task run_timers;
    Clock::duration limit = kUsualLimit;
  };

  LoopLending(boost::asio::io_context& loop, Conditions conditions);

  // Runs the loop as its background thread, until stop() is called.
  void run();
  // Only the background thread may call this.
  void stop();

  // Code outside the loop must post its tasks through this function, or they may be delayed by a
  // pause and run by a borrower. A borrower runs its own tasks directly, because the loop would
  // poll its sockets before each task, and again before the task's writes.
  void post(Task task);

  // Calls `start` on this thread, and returns after the loop has called the function that `start`
  // receives. The work that `start` begins must not call the program.
  void wait(const std::function<void(Task done)>& start);

  // A borrower watches the timers itself, because most of them are cancelled before its call ends.
  // Only the thread that runs the loop may call this.
  [[nodiscard]] bool is_borrowed() const { return borrowing_ != nullptr; }
  // Returns true if the caller is a task that a borrower runs between two events of the loop.
  [[nodiscard]] bool is_in_own_task() const {
    return own_tasks_thread_.load(std::memory_order_relaxed) == std::this_thread::get_id();
  }

 private:
  enum class Runner { background, nobody, borrower };
  enum class Loan { refused, returned_early, finished };
  struct Call;

  void on_done(Call& call);
  Loan borrow(Call& call, const Task& start) noexcept;
  void run_own_tasks();
  void run_until_done(const Call& call);
  bool run_ready_tasks(Clock::time_point limit);
  void begin_pause() REQUIRES(mutex_);
  void resume() REQUIRES(mutex_);
  void pause_after(Call& call);

  boost::asio::io_context& loop_;
  const Conditions conditions_;

  // Only the thread that runs the loop uses these.
  Call* finished_ = nullptr;  // The background thread leaves the loop to pause after it.
  const Call* borrowing_ = nullptr;
  std::vector<Task> own_tasks_;  // The borrower has posted these.
  bool may_pause_ = false;
  bool stopped_ = false;

  std::atomic<bool> disturbed_ = false;  // Another thread has posted a task.
  std::atomic<std::thread::id> own_tasks_thread_;

  Mutex mutex_;
  std::condition_variable resumed_;
  Runner runner_ GUARDED_BY(mutex_) = Runner::background;
  std::thread::id borrower_ GUARDED_BY(mutex_);
  std::vector<Task> deferred_ GUARDED_BY(mutex_);  // These were posted during the loan.
  Clock::time_point pause_ends_ GUARDED_BY(mutex_);
  Clock::time_point sleeps_until_ GUARDED_BY(mutex_);
};

}  // namespace dexlock
