#include "cli/inspect/top_command.hpp"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <array>
#include <atomic>
#include <chrono>
#include <optional>
#include <thread>

#include "cli/inspect/full_screen.hpp"
#include "cli/inspect/look_options.hpp"
#include "cli/inspect/top_screen.hpp"
#include "cli/run/caught_signals.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"
#include "os/mutex.hpp"
#include "os/platform/events.hpp"
#include "os/platform/unique_fd.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kRefresh{1'000};

// Looks again and again, on a thread of its own: a server that hangs must not hold up the keys.
class Looker {
 public:
  explicit Looker(std::unique_ptr<JobInspector> inspector)
      : inspector_(std::move(inspector)), thread_([this] { run(); }) {}
  ~Looker() {
    ended_ = true;
    inspector_->stop();
    thread_.join();
  }
  Looker(const Looker&) = delete;
  Looker& operator=(const Looker&) = delete;

  // Readable once there is something new.
  [[nodiscard]] int fd() const { return news_.fd(); }

  [[nodiscard]] std::optional<SiteReading> latest() {
    news_.clear();
    const MutexLock lock(mutex_);
    return latest_;
  }

 private:
  void run() {
    inspector_->await_connections();
    while (!ended_) {
      const auto begun = std::chrono::steady_clock::now();
      SiteReading look = *read_site(*inspector_, {.tests_servers = true});
      {
        const MutexLock lock(mutex_);
        latest_ = std::move(look);
      }
      news_.wake();
      // With very many locks, the servers get as much rest as the reading took.
      inspector_->wait(std::max<std::chrono::milliseconds>(
          kRefresh, std::chrono::duration_cast<std::chrono::milliseconds>(
                        std::chrono::steady_clock::now() - begun)));
    }
  }

  std::unique_ptr<JobInspector> inspector_;
  Waker news_;
  Mutex mutex_;
  std::optional<SiteReading> latest_ GUARDED_BY(mutex_);
  std::atomic<bool> ended_ = false;
  std::thread thread_;  // last: it uses all the others
};

bool wants_colour() {
  const char* no_colour = ::getenv("NO_COLOR");
  return no_colour == nullptr || *no_colour == '\0';
}

// False: the terminal has gone away.
bool draw(FullScreen& screen, const std::optional<SiteReading>& look) {
  const FullScreen::Size size = screen.size();
  if (!look) {
    return screen.draw({"dex-lock top: connecting to the lock servers (press q to quit)"});
  }
  return screen.draw(top_screen(*look, shown_moment(wall_time()),
                                {.colour = wants_colour(),
                                 .utf8 = speaks_utf8(),
                                 .columns = size.columns,
                                 .rows = size.rows}));
}

// True: it is the end.
bool ends(const pollfd& keys) {
  std::array<char, 64> typed{};
  const ssize_t got = (keys.revents & (POLLIN | POLLHUP | POLLERR)) != 0
                          ? ::read(STDIN_FILENO, typed.data(), typed.size())
                          : 0;
  return std::any_of(typed.begin(), typed.begin() + std::max<ssize_t>(got, 0),
                     [](char c) { return c == 'q' || c == 'Q' || c == '\x03'; });
}

// The signal that ended it, or nothing.
std::optional<int> show(Looker& looker, CaughtSignals& signals) {
  FullScreen screen;
  const bool has_keys = ::isatty(STDIN_FILENO) != 0;
  std::optional<SiteReading> look;
  while (draw(screen, look)) {
    std::array<pollfd, 3> waiting{
        {{.fd = signals.fd(), .events = POLLIN, .revents = 0},
         {.fd = looker.fd(), .events = POLLIN, .revents = 0},
         {.fd = has_keys ? STDIN_FILENO : -1, .events = POLLIN, .revents = 0}}};
    ::poll(waiting.data(), waiting.size(), -1);
    while (const auto signal = signals.next()) {
      if (*signal != SIGWINCH) {
        return signal;
      }
    }
    const bool hung_up = (waiting[2].revents & (POLLHUP | POLLERR | POLLNVAL)) != 0;
    if (ends(waiting[2]) || hung_up) {
      return std::nullopt;
    }
    if (auto latest = looker.latest()) {
      look = std::move(latest);
    }
  }
  return std::nullopt;
}

}  // namespace

int top_command(std::span<const std::string> words) {
  CLI::App app(
      "Shows lock servers, held and reserved locks, waiters and the last runs in a full-screen "
      "view that refreshes every second. Press q or Ctrl-C to quit.",
      "dex-lock top");
  app.group("Inspect locks");
  app.footer(R"(examples:
  # watch the locks until you press q
  dex-lock top
)");
  LookOptions look;
  look.patience = "3";
  look.add_to(app, false);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  InspectorOptions options{.live = true};
  if (!look.read(options)) {
    return static_cast<int>(ExitStatus::usage);
  }
  if (const auto possible = FullScreen::possible(); !possible) {
    complain("top: " + possible.error().text);
    return static_cast<int>(ExitStatus::usage);
  }
  auto inspector = JobInspector::open(options);
  if (!inspector) {
    return failed_by(inspector.error());
  }
  CaughtSignals signals;  // before the thread, which then has them blocked as well
  Looker looker(std::move(*inspector));
  const auto signal = show(looker, signals);
  // As the shell tells of a command that a signal has ended; Ctrl-C is a way to end it well.
  constexpr int kSignalBase = 128;
  return signal && *signal != SIGINT ? kSignalBase + *signal : static_cast<int>(ExitStatus::ok);
}

}  // namespace dexlock
