#include "cli/run/withdrawal.hpp"

#include <chrono>

#include "cli/text/complain.hpp"
#include "client/api/server_condition.hpp"

namespace dexlock {

void wait_for_withdrawal(const CaughtSignals& signals, bool quiet) {
  constexpr std::chrono::milliseconds kSignalCheck{50};
  while (!wait_for_releases(kSignalCheck)) {
    if (const auto signal = signals.next(); signal && ends_the_wait(*signal)) {
      break;
    }
  }
  if (give_up_releases() && !quiet) {
    complain(
        "warning: the lock servers did not confirm that the request was withdrawn; if they have "
        "granted it, the lock becomes free when its lease expires");
  }
}

}  // namespace dexlock
