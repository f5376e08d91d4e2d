#include "bench/peer/waiters.hpp"

#include <semaphore.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <span>
#include <stdexcept>
#include <thread>
#include <utility>
#include <vector>

#include "bench/cpu_time.hpp"
#include "bench/peer/lock_client.hpp"
#include "dexlock/client.hpp"
#include "dexlock/lease.hpp"

namespace dexlock::bench {
namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr std::chrono::seconds kReleaseLimit{30};
// The measurement goes ahead after this time, even if some waiters have not reported that they
// wait.
constexpr std::chrono::seconds kQueueingLimit{10};

const Executor kDirectly = [](const std::function<void()>& call) { call(); };

// Returns objects in memory that forked programs share.
template <class T>
std::span<T> shared_objects(std::size_t count) {
  void* memory =
      ::mmap(nullptr, count * sizeof(T), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) {
    throw std::runtime_error("cannot allocate shared memory");
  }
  const std::span objects(static_cast<T*>(memory), count);
  std::uninitialized_value_construct(objects.begin(), objects.end());
  return objects;
}

// Ends the process on an error, because an exception cannot leave a callback.
template <class T>
T required(Result<T> result) {
  if (!result) {
    std::fprintf(stderr, "peers_bench: %s\n", result.error().text.c_str());
    std::_Exit(1);
  }
  return *std::move(result);
}

double present() { return Seconds(Clock::now().time_since_epoch()).count(); }

// All times are in seconds. Only the holder of the lock changes the members from `grants` on.
struct Tally {
  sem_t turn{};  // The programs fill the queue one after another, so arrivals have a clear order.
  std::atomic<std::size_t> connected = 0;
  std::atomic<std::size_t> queued = 0;
  std::atomic<std::size_t> grants = 0;
  std::atomic<std::size_t> overtaken = 0;
  std::atomic<double> began = 0;
  std::atomic<double> latest_grant = 0;
  std::atomic<double> latest_arrival = 0;  // Among the waiters that have been served.
  std::atomic<double> largest_lead = 0;
  std::atomic<double> longest_wait = 0;
  std::atomic<double> standstill = 0;
};

void raise_to(std::atomic<double>& greatest, double value) {
  greatest = std::max(greatest.load(), value);
}

class Queue {
 public:
  explicit Queue(QueueShape shape)
      : shape_(shape),
        tally_(shared_objects<Tally>(1).front()),
        arrivals_(shared_objects<std::atomic<double>>(shape.waiters)) {
    ::sem_init(&tally_.turn, 1, 0);
    for (std::size_t number = 0; number < shape.programs; ++number) {
      const pid_t pid = ::fork();
      if (pid < 0) {
        throw std::runtime_error("cannot start another process");
      }
      if (pid == 0) {
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
        run_program(number);
      }
      programs_.push_back(pid);
    }
  }
  Queue(const Queue&) = delete;
  Queue& operator=(const Queue&) = delete;
  ~Queue() {
    for (const pid_t pid : programs_) {
      ::kill(pid, SIGKILL);
    }
    for (const pid_t pid : programs_) {
      ::waitpid(pid, nullptr, 0);
    }
  }

  void await_connections() const {
    await([this] { return tally_.connected == shape_.programs; });
  }

  // Returns the number of waiters that have reported that they wait.
  std::size_t fill() {
    const auto limit = Clock::now() + kQueueingLimit;
    ::sem_post(&tally_.turn);
    await([&] { return tally_.queued == shape_.waiters || Clock::now() > limit; });
    return tally_.queued;
  }

  void measure(Lease& holder, Seconds length) {
    const Seconds cpu_before = cpu_of(programs_);
    tally_.began = tally_.latest_grant = present();
    required(holder.release(kReleaseLimit));
    await([&] { return present() - tally_.began > length.count(); });
    const double end = present();
    const auto grants = static_cast<double>(tally_.grants);
    const double oldest =
        std::ranges::min_element(arrivals_, {}, [](const auto& one) { return one.load(); })->load();
    const std::pair<const char*, double> figures[] = {
        {"per_second", grants / (end - tally_.began)},
        {"client_us", (cpu_of(programs_) - cpu_before).count() * 1e6 / std::max(grants, 1.0)},
        {"overtaken", static_cast<double>(tally_.overtaken)},
        {"largest_lead", tally_.largest_lead},
        {"standstill", std::max(tally_.standstill.load(), end - tally_.latest_grant)},
        {"longest_wait", std::max(tally_.longest_wait.load(), waited(oldest, end))}};
    for (const auto& [key, value] : figures) {
      std::printf("%s %.6g\n", key, value);
    }
  }

 private:
  static void await(const std::function<bool()>& condition) {
    while (!condition()) {
      siginfo_t ended{};
      if (::waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) != 0 || ended.si_pid != 0) {
        throw std::runtime_error("a program ended early");
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }

  // The time behind the first holder does not count.
  double waited(double arrival, double until) const {
    return until - std::max(arrival, tally_.began.load());
  }

  [[noreturn]] void run_program(std::size_t number) {
    const Client client = required(Client::connect());
    required(required(Lease::acquire({.name = numbered_lock(1 + number)}))->release(kReleaseLimit));
    ++tally_.connected;
    while (::sem_wait(&tally_.turn) != 0) {
    }
    for (std::size_t waiter = number; waiter < shape_.waiters; waiter += shape_.programs) {
      join(waiter, [this, counted = false](const Waiting&) mutable {
        if (!std::exchange(counted, true)) {
          ++tally_.queued;
        }
      });
    }
    ::sem_post(&tally_.turn);
    while (true) {
      ::pause();
    }
  }

  void join(std::size_t waiter, std::function<void(const Waiting&)> on_wait = {}) {
    arrivals_[waiter] = present();
    Lease::async_acquire({.name = numbered_lock(0), .on_wait = std::move(on_wait)}, kDirectly,
                         [this, waiter](Result<std::unique_ptr<Lease>> granted) {
                           auto lease = required(std::move(granted));
                           count_grant(arrivals_[waiter]);
                           Lease::async_release(std::move(lease), kReleaseLimit, kDirectly,
                                                [this, waiter](const Result<void>& released) {
                                                  required(released);
                                                  join(waiter);
                                                });
                         });
  }

  void count_grant(double arrival) {
    const double now = present();
    ++tally_.grants;
    if (arrival < tally_.latest_arrival) {
      ++tally_.overtaken;
      raise_to(tally_.largest_lead, tally_.latest_arrival - arrival);
    }
    raise_to(tally_.latest_arrival, arrival);
    raise_to(tally_.longest_wait, waited(arrival, now));
    raise_to(tally_.standstill, now - tally_.latest_grant.exchange(now));
  }

  QueueShape shape_;
  Tally& tally_;
  std::span<std::atomic<double>> arrivals_;  // The time of each waiter's current request.
  std::vector<pid_t> programs_;
};

// Returns false at the end of standard input.
bool await_caller() {
  std::fflush(stdout);
  return std::getchar() != EOF;
}

}  // namespace

void measure_queue(QueueShape shape, Seconds length) {
  if (shape.programs == 0 || shape.waiters < shape.programs) {
    throw std::runtime_error("each program needs at least one waiter");
  }
  Queue queue(shape);
  queue.await_connections();
  const auto holder = required(Lease::acquire({.name = numbered_lock(0)}));
  std::puts("connected");
  if (!await_caller()) {
    return;
  }
  std::printf("queued %zu\n", queue.fill());
  if (await_caller()) {
    queue.measure(*holder, length);
  }
}

}  // namespace dexlock::bench
