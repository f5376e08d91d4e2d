#include "cli/text/progress_line.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <string>
#include <utility>

#include "base/plural.hpp"
#include "cli/text/complain.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kProgressDelay{1'000};
constexpr std::chrono::milliseconds kProgressPeriodOnTerminal{200};
constexpr std::chrono::milliseconds kProgressPeriodInLogs{5'000};
// If so few locks are slow, the cause is a server and a count would not help.
constexpr std::size_t kProgressLocksMin = 500;
constexpr const char* kEraseLine = "\r\x1b[K";

}  // namespace

ProgressLine::ProgressLine()
    : is_terminal_(::isatty(STDERR_FILENO) != 0),
      next_(std::chrono::steady_clock::now() + kProgressDelay) {}

void ProgressLine::show(std::string_view activity, std::size_t done, std::size_t total) {
  const auto now = std::chrono::steady_clock::now();
  if (now < next_ || (total > 0 && total < kProgressLocksMin)) {
    return;
  }
  next_ = now + (is_terminal_ ? kProgressPeriodOnTerminal : kProgressPeriodInLogs);
  const std::string text = total > 0
                               ? fmt::format("{}: {} of {}", activity, done, plural(total, "lock"))
                           : done > 0 ? fmt::format("{}: {}", activity, plural(done, "lock"))
                                      : std::string(activity);
  if (is_terminal_) {
    is_shown_ = true;
    static_cast<void>(std::fputs((kEraseLine + text).c_str(), stderr));
  } else {
    complain_at_once(text);
  }
}

void ProgressLine::clear() {
  if (std::exchange(is_shown_, false)) {
    static_cast<void>(std::fputs(kEraseLine, stderr));
  }
}

}  // namespace dexlock
