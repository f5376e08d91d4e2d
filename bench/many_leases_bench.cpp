// Thousands of leases in one process, renewed together, beside as many renewals that come one by
// one; on three `dex-lock serve`.
//
//   many_leases_bench FIXTURE DIRECTORY [LEASES]     DIRECTORY: new; default 5000
//
// FIXTURE is tests/servers/native, which runs the dex-lock on PATH.
//
// Threads: one, and the library's.
#include <signal.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <latch>
#include <memory>
#include <mutex>
#include <semaphore>
#include <string>
#include <thread>
#include <vector>

#include "bench/cpu_time.hpp"
#include "bench/timed_commands.hpp"
#include "dexlock/client.hpp"
#include "dexlock/lease.hpp"

namespace dexlock::bench {
namespace {

using std::chrono::milliseconds;
using Leases = std::vector<std::unique_ptr<Lease>>;
using Microseconds = std::chrono::duration<double, std::micro>;

constexpr int kFew = 100;
constexpr milliseconds kShort{1'000};
constexpr milliseconds kLong{30'000};  // the default
constexpr int kRenewalsInTimeout = 5;
constexpr std::ptrdiff_t kAtOnce = 256;
constexpr std::chrono::seconds kMeasured{10};  // at least
constexpr std::chrono::seconds kLimit{30};

// Three servers that end with this object.
class Servers {
 public:
  Servers(const std::string& fixture, const std::filesystem::path& directory) {
    std::filesystem::create_directories(directory / "conf");
    std::ofstream list(directory / "conf" / "lock_servers");
    for (const char* name : {"a", "b", "c"}) {
      const std::string address = "unix:" + (directory / name).native() + ".sock";
      list << address << '\n';
      pids_.push_back(start({fixture, "run", directory / name, "-q", "--listen", address}));
    }
    ::setenv("DEXLOCK_CONF", (directory / "conf").c_str(), 1);
    ::setenv("DEXLOCK_STATE", (directory / "state").c_str(), 1);
  }
  ~Servers() {
    for (const pid_t pid : pids_) {
      ::kill(pid, SIGTERM);
      ::waitpid(pid, nullptr, 0);
    }
  }
  Servers(const Servers&) = delete;
  Servers& operator=(const Servers&) = delete;

  [[nodiscard]] Microseconds cpu() const { return cpu_of(pids_); }

 private:
  std::vector<pid_t> pids_;
};

long own_kib() {
  std::ifstream status("/proc/self/statm");
  long pages = 0;
  status >> pages >> pages;
  return pages * (::sysconf(_SC_PAGESIZE) / 1024);
}

// `timeout_of(i)` of the i-th of them.
template <class TimeoutOf>
Leases acquire(const std::string& prefix, int count, const TimeoutOf& timeout_of) {
  Leases leases;
  std::mutex mutex;  // guards leases
  std::counting_semaphore<kAtOnce> room(kAtOnce);
  std::latch all(count);
  for (int i = 0; i < count; ++i) {
    room.acquire();
    Lease::async_acquire(
        {.name = prefix + std::to_string(i), .timeout = timeout_of(i)},
        [](const std::function<void()>& call) { call(); },
        [&](Result<std::unique_ptr<Lease>> lease) {
          if (lease) {
            const std::scoped_lock lock(mutex);
            leases.push_back(std::move(*lease));
          }
          room.release();
          all.count_down();
        });
  }
  all.wait();
  if (leases.size() != static_cast<std::size_t>(count)) {
    throw std::runtime_error("some locks were not to be had");
  }
  return leases;
}

void release(Leases leases) {
  std::latch all(static_cast<std::ptrdiff_t>(leases.size()));
  std::counting_semaphore<kAtOnce> room(kAtOnce);
  for (auto& lease : leases) {
    room.acquire();
    Lease::async_release(
        std::move(lease), kLimit, [](const std::function<void()>& call) { call(); },
        [&](const Result<void>&) {
          room.release();
          all.count_down();
        });
  }
  all.wait();
}

struct Renewing {
  double per_second = 0;
  double client = 0;   // µs of CPU, each
  double servers = 0;  // of all three together
};

// While `leases` are held and nothing else happens. Renewals come in bursts, so their number is
// known only for whole periods, and only after each lease has had its first.
Renewing renewing(const Servers& servers, const Leases& leases, milliseconds timeout) {
  const milliseconds period = timeout / kRenewalsInTimeout;
  const auto periods = (kMeasured + period - milliseconds(1)) / period;
  std::this_thread::sleep_for(2 * period);  // the last of them has its answer too
  const Microseconds own = own_cpu();
  const Microseconds theirs = servers.cpu();
  std::this_thread::sleep_for(periods * period);
  const auto held = static_cast<double>(leases.size());
  const double renewals = held * static_cast<double>(periods);
  const Renewing cost{held / std::chrono::duration<double>(period).count(),
                      Microseconds(own_cpu() - own).count() / renewals,
                      (servers.cpu() - theirs).count() / renewals};
  for (const auto& lease : leases) {
    if (!lease->holds()) {
      throw std::runtime_error("a lease was lost: " + lease->loss());
    }
    if (lease->elapsed() > period + period / 2) {
      throw std::runtime_error("a lease was not renewed in its period");
    }
  }
  return cost;
}

void print(const std::string& what, const Renewing& cost) {
  fmt::print("  {:<48} {:>7.0f} a second   client {:>6.1f} us   three servers {:>6.1f} us\n", what,
             cost.per_second, cost.client, cost.servers);
}

void measure(const std::string& fixture, const std::filesystem::path& directory, int count) {
  const Servers servers(fixture, directory);
  const auto client = Client::connect();
  if (!client) {
    throw std::runtime_error(client.error().text);
  }
  static_cast<void>(Lease::acquire({.name = "first", .wait = kLimit}));
  fmt::print("leases of one process on three servers; CPU of one renewal\n");

  Leases apart = acquire("apart", kFew, [](int i) { return kShort + milliseconds(7 * i % 97); });
  const Renewing one_by_one = renewing(servers, apart, kShort + milliseconds(48));
  release(std::move(apart));
  print(fmt::format("{} leases, each at its own moments", kFew), one_by_one);

  Leases together = acquire("together", kFew, [](int) { return kShort; });
  const Renewing at_once = renewing(servers, together, kShort);
  release(std::move(together));
  print(fmt::format("{} leases, together", kFew), at_once);

  const long kib = own_kib();
  const auto began = std::chrono::steady_clock::now();
  Leases many = acquire("many", count, [](int) { return kLong; });
  const double took = Milliseconds(std::chrono::steady_clock::now() - began).count();
  const Renewing of_many = renewing(servers, many, kLong);
  print(fmt::format("{} leases, together", count), of_many);
  fmt::print("  {:<48} {:>7.0f} a second\n", fmt::format("acquired, {} at once", kAtOnce),
             count * 1000.0 / took);
  fmt::print("  {:<48} {:>7.1f} KiB\n", "memory of the process for each",
             static_cast<double>(own_kib() - kib) / count);
  release(std::move(many));
  print_ratio("CPU of a renewal, many together, all processes, us",
              of_many.client + of_many.servers, 5);
  print_ratio("CPU of a renewal, many together / one by one",
              (of_many.client + of_many.servers) / (one_by_one.client + one_by_one.servers), 0.5);
}

}  // namespace
}  // namespace dexlock::bench

int main(int argc, char** argv) {
  try {
    const int leases = argc > 3 ? std::atoi(argv[3]) : 5000;
    if (argc < 3 || leases < 1) {
      std::fprintf(stderr, "usage: many_leases_bench FIXTURE DIRECTORY [LEASES]\n");
      return 64;
    }
    dexlock::bench::measure(argv[1], argv[2], leases);
  } catch (const std::exception& error) {
    std::fprintf(stderr, "many_leases_bench: %s\n", error.what());
    return 1;
  }
  return 0;
}
