#include "cli/run/wait_display.hpp"

#include <poll.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "cli/text/complain.hpp"

namespace dexlock {
namespace {

constexpr int kShowAgainMs = 500;
constexpr std::chrono::seconds kSilentWait{1};     // Most waits are shorter.
constexpr std::chrono::seconds kSilentOutage{10};  // A server restart takes less time.

std::string text_of(const Waiting& waiting) {
  // The counts belong on the first line, before the lines about single servers.
  const auto details = std::min(waiting.why.find(" | "), waiting.why.size());
  std::string text = waiting.why.substr(0, details);
  if (waiting.before > 0) {
    text += ", " + std::to_string(waiting.before) + " ahead in the queue";
  }
  if (waiting.answering < waiting.servers) {
    text += " (" + std::to_string(waiting.answering) + " of " + std::to_string(waiting.servers) +
            " lock servers reachable)";
  }
  return text + waiting.why.substr(details);
}

// Prints one line about a wait, once it has lasted for the given time.
class Notice {
 public:
  explicit Notice(std::chrono::seconds silence) : silence_(silence) {}

  void operator()(const Waiting& waiting) {
    const auto now = std::chrono::steady_clock::now();
    since_ = since_.value_or(now);
    if (!told_ && now - *since_ >= silence_) {
      told_ = true;
      complain_at_once("waiting: " + text_of(waiting));
    }
  }

 private:
  std::chrono::seconds silence_;
  std::optional<std::chrono::steady_clock::time_point> since_;
  bool told_ = false;
};

// Reports the first holder and the first reservation that the client waits for, and every outage.
class LogNotices {
 public:
  LogNotices(bool reports_holder, bool reports_reservation)
      : reports_holder_(reports_holder), reports_reservation_(reports_reservation) {}

  void operator()(const Waiting& waiting) {
    if (waiting.outage || 2 * waiting.answering <= waiting.servers) {
      outage_(waiting);
      return;
    }
    outage_ = Notice(kSilentOutage);
    if (waiting.reserved && reports_reservation_) {
      reserved_(waiting);
    } else if (reports_holder_) {
      held_(waiting);
    }
  }

 private:
  bool reports_holder_;
  bool reports_reservation_;
  Notice held_{kSilentWait};
  Notice reserved_{kSilentWait};
  Notice outage_{kSilentOutage};
};

}  // namespace

WaitDisplay::WaitDisplay(const std::string& lock, Style style)
    : style_(style),
      on_terminal_(style != Style::quiet && style != Style::verbose && WaitingLine::possible()),
      line_("waiting for " + lock) {}

std::function<void(const Waiting&)> WaitDisplay::listener() {
  if (on_terminal_) {
    return [this](const Waiting& waiting) { line_.tell(text_of(waiting), waiting.takeover); };
  }
  if (style_ != Style::verbose) {
    return LogNotices(style_ == Style::normal, style_ != Style::quiet);
  }
  return [last = std::string()](const Waiting& waiting) mutable {
    if (const std::string text = text_of(waiting); text != last) {
      complain_at_once("waiting: " + text);
      last = text;
    }
  };
}

std::optional<int> WaitDisplay::wait_for(int fd, const CaughtSignals& signals,
                                         std::stop_source& stop) {
  std::optional<int> ended_by;
  std::array<pollfd, 2> watched{pollfd{signals.fd(), POLLIN, 0}, pollfd{fd, POLLIN, 0}};
  while (watched[1].revents == 0) {
    ::poll(watched.data(), watched.size(), on_terminal_ ? kShowAgainMs : -1);
    if (on_terminal_ && !ended_by) {
      line_.show();
    }
    while (const auto signal = signals.next()) {
      if (ends_the_wait(*signal)) {
        ended_by = signal;
        stop.request_stop();
      }
    }
  }
  return ended_by;
}

}  // namespace dexlock
