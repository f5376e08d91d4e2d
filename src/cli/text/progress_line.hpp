// Reports the progress of a long operation on stderr. A terminal gets one line that is rewritten,
// and anything else gets a new line every few seconds. A short operation prints nothing.
//
// Threads: one.
#pragma once

#include <chrono>
#include <cstddef>
#include <string_view>

namespace dexlock {

class ProgressLine {
 public:
  ProgressLine();
  ~ProgressLine() { clear(); }
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;

  // This is cheap enough to call for every lock. `total` is 0 if it is unknown.
  void show(std::string_view activity, std::size_t done, std::size_t total);
  // Removes the line from the terminal. Call this before printing anything else.
  void clear();

 private:
  bool is_terminal_;
  bool is_shown_ = false;
  std::chrono::steady_clock::time_point next_;
};

}  // namespace dexlock
