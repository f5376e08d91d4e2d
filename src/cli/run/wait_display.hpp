// Tells the user why `run` or `reserve` is waiting for a lock, and lets a signal end the wait.
//
// Threads: one, except that the library's thread calls the listener.
#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>

#include "cli/run/caught_signals.hpp"
#include "cli/run/waiting_line.hpp"
#include "dexlock/lease.hpp"

namespace dexlock {

class WaitDisplay {
 public:
  enum class Style {
    normal,    // A terminal gets a status line. A log gets one line about the wait.
    expected,  // A log gets no line about another holder.
    quiet,     // Only outages are reported.
    verbose,   // Every change is reported.
  };

  WaitDisplay(const std::string& lock, Style style);

  // Returns the function for LeaseOptions::on_wait. It must not be called after the destructor.
  [[nodiscard]] std::function<void(const Waiting&)> listener();
  // Returns when `fd` is readable. A signal that ends the wait requests `stop`, and is returned.
  [[nodiscard]] std::optional<int> wait_for(int fd, const CaughtSignals& signals,
                                            std::stop_source& stop);

 private:
  Style style_;
  bool on_terminal_;
  WaitingLine line_;
};

}  // namespace dexlock
