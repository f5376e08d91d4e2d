// A worker that runs while it holds the lock, and stops before another client can acquire it. It
// keeps the lock in the application's own database:
//
//   DATABASE_URL=postgresql://app@db/app ./worker
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <dexlock/client.hpp>
#include <iostream>
#include <mutex>
#include <stop_token>

namespace {

using namespace std::chrono_literals;

// Stands in for any wait that a stop token can interrupt.
void wait_for_mail(const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock guard(mutex);
  std::condition_variable_any().wait_for(guard, stop, 10ms, [] { return false; });
}

int report(const std::string& problem) {
  std::cerr << problem << '\n';
  return 1;
}

}  // namespace

int main() {
  const char* url = std::getenv("DATABASE_URL");
  if (url == nullptr) {
    return report("set DATABASE_URL to a PostgreSQL URL, or to a list of lock servers");
  }
  const auto locks = dexlock::Client::connect({.servers = url});
  if (!locks) {
    return report(locks.error().text);
  }
  const auto acquired = locks->acquire({
      .name = "mail-queue",
      .timeout = 30s,
      .stop_timeout = 5s,  // This is the time to finish the current step.
      .on_wait =
          [](const dexlock::Waiting& waiting) { std::cerr << "waiting: " << waiting.why << '\n'; },
  });
  if (!acquired) {
    return report(acquired.error().text);
  }
  dexlock::Lease& lease = **acquired;

  for (int step = 1; step <= 3; ++step) {
    wait_for_mail(lease.lost_token());
    if (!lease.holds()) {
      return report("lost: " + lease.loss());
    }
    std::cout << "step " << step << " with token " << lease.token() << '\n';
  }
  const auto released = lease.release(5s);
  return released ? 0 : report(released.error().text);
}
