#include "cli/deferred_signal.hpp"

#include <signal.h>
#include <unistd.h>

#include <atomic>

#include "cli/run/die_of.hpp"

namespace dexlock {
namespace {

// This is as long as release-lock waits for unresponsive servers.
constexpr unsigned kDeferralSeconds = 5;

std::atomic<int> first_deferred_signal = 0;

void on_deferred_signal(int signal) {
  int none = 0;
  if (signal == SIGALRM) {
    ::_exit(die_of(first_deferred_signal == 0 ? SIGALRM : first_deferred_signal.load()));
  } else if (first_deferred_signal.compare_exchange_strong(none, signal)) {
    ::alarm(kDeferralSeconds);
  }
}

}  // namespace

void defer_ending_signals() {
  struct sigaction deferring {};
  deferring.sa_handler = on_deferred_signal;
  deferring.sa_flags = SA_RESTART;
  for (const int signal : {SIGALRM, SIGHUP, SIGINT, SIGTERM}) {
    struct sigaction now {};
    if (::sigaction(signal, nullptr, &now) == 0 && now.sa_handler != SIG_IGN) {
      ::sigaction(signal, &deferring, nullptr);
    }
  }
}

int deferred_signal() { return first_deferred_signal; }

}  // namespace dexlock
