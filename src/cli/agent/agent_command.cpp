#include "cli/agent/agent_command.hpp"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cstdlib>
#include <vector>

#include "cli/agent/agent_locks.hpp"
#include "cli/agent/program_children.hpp"
#include "cli/args/parse.hpp"
#include "cli/text/complain.hpp"
#include "client/api/server_condition.hpp"
#include "dexlock/client.hpp"
#include "dexlock/exit_status.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/events.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

// If no lock could be given back for so long, the servers do not answer: the leases run out.
constexpr milliseconds kAgentEndLimit{5'000};

// This file is linked into the dex-lock program, and never into an application.
[[maybe_unused]] const bool kIsCommandProgram = []() noexcept {
  set_library_user(LibraryUser::command);
  return true;
}();

// A terminal or a service manager sends them to all processes of a program, which may need its
// locks to end well. Who types the requests by hand wants to end this.
void leave_signals_to_program() {
  ::signal(SIGPIPE, SIG_IGN);
  if (::isatty(STDIN_FILENO) == 0) {
    for (const int signal :
         {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP, SIGTTIN, SIGTTOU, SIGUSR1, SIGUSR2, SIGALRM}) {
      ::signal(signal, SIG_IGN);
    }
  }
}

// A Node.js worker thread cannot reap a child after the thread has exited. It asks for an agent
// that is not its child.
void detach_if_asked() {
  constexpr const char* kVariable = "DEXLOCK_AGENT_DETACH";
  if (std::getenv(kVariable) != nullptr && ::fork() > 0) {
    std::_Exit(static_cast<int>(ExitStatus::ok));
  }
}

int poll_time(std::optional<nanoseconds> until) {
  if (!until) {
    return -1;
  }
  const auto left = std::chrono::ceil<milliseconds>(*until - boot_time());
  return static_cast<int>(std::clamp(left, milliseconds(0), milliseconds(60'000)).count());
}

// Keeps a container alive for the agents' last releases. A program that has received SIGTERM
// replaces itself with this, which ends its threads.
void outlive(const std::vector<pid_t>& agents) {
  constexpr milliseconds kLimit{2'000};
  const nanoseconds until = boot_time() + kLimit;
  for (const pid_t agent : agents) {
    const UniqueFd exit = open_exit_fd(agent);
    pollfd ended{.fd = exit.get(), .events = POLLIN, .revents = 0};
    ::poll(&ended, 1, ended.fd < 0 ? 0 : poll_time(until));
  }
  sigset_t none;
  sigemptyset(&none);
  ::signal(SIGTERM, SIG_DFL);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  ::raise(SIGTERM);
}

std::optional<nanoseconds> earlier_of(std::optional<nanoseconds> a, std::optional<nanoseconds> b) {
  return a && b ? std::min(a, b) : a ? a : b;
}

class AgentLoop {
 public:
  explicit AgentLoop(pid_t program)
      : program_(open_exit_fd(program)),
        children_(program),
        locks_(inbox_, output_, "agent of pid " + std::to_string(program), children_) {
    output_.put(hello_event(DEXLOCK_VERSION, variables_of_servers()));
  }

  // Until the program wants no more.
  void run() {
    while (!over_) {
      const auto children_due = locks_.watch_children();
      if (open_at_ != children_.tracked_at() && !has_input_hung_up()) {
        open_at_ = children_.tracked_at();
      }
      step(earlier_of(locks_.tell_deadlines(), children_due));
    }
  }

  // Releases the locks whose work has ended. Returns false if that was not confirmed in time.
  bool end() {
    locks_.end(find_ending(), open_at_);
    nanoseconds progress_at = boot_time();
    // A container may end with the program, so its children get most of their time before that.
    const nanoseconds close_at = progress_at + milliseconds(is_in_container() ? 700 : 0);
    milliseconds limit = kAgentEndLimit;
    std::size_t left = locks_.left();
    while ((left > 0 || !output_.empty()) && boot_time() < progress_at + limit) {
      const auto children_due = locks_.watch_children();
      if (locks_.only_waits_for_children() && output_.empty() && boot_time() >= close_at) {
        close_output();
      }
      step(locks_.left() < left ? boot_time() : earlier_of(progress_at + limit, children_due));
      if (locks_.left() < left) {
        left = locks_.left();
        progress_at = boot_time();
      } else if (left > 0 && boot_time() >= progress_at + limit) {
        limit = limit_for_releases(kAgentEndLimit);
      }
    }
    return locks_.left() == 0 && !locks_.last_release_failed();
  }

 private:
  void step(std::optional<nanoseconds> until) {
    // A program that does not read is not listened to either: what its requests lead to must be
    // kept until it reads.
    const short input = output_.full() ? hang_up_event() : short{POLLIN};
    const short output = output_.empty() ? 0 : POLLOUT;
    std::array<pollfd, 4> waiting{{
        {.fd = over_ ? -1 : STDIN_FILENO, .events = input, .revents = 0},
        {.fd = output_.closed() || (over_ && output == 0) ? -1 : STDOUT_FILENO,
         .events = output,
         .revents = 0},
        {.fd = inbox_->fd(), .events = POLLIN, .revents = 0},
        {.fd = over_ ? -1 : program_.get(), .events = POLLIN, .revents = 0},
    }};
    ::poll(waiting.data(), waiting.size(), poll_time(until));
    if (waiting[2].revents != 0) {
      inbox_->run();
    }
    if (waiting[0].revents != 0) {
      has_input_ended_ = input == POLLIN && !input_.read(take_);
      over_ = has_input_ended_ || input != POLLIN;
    }
    output_.write();
    // A program that has closed the output would not learn of a loss.
    over_ = over_ || waiting[3].revents != 0 || output_.closed() ||
            (waiting[1].revents & (POLLERR | POLLHUP)) != 0;
  }

  static bool has_input_hung_up() {
    pollfd input{.fd = STDIN_FILENO, .events = hang_up_event(), .revents = 0};
    return ::poll(&input, 1, 0) != 0;
  }

  // Waits until the program has exited, or else until `other` reports a hang-up.
  [[nodiscard]] bool program_exits_within(milliseconds limit, int other = -1) const {
    std::array<pollfd, 2> waiting{{{.fd = program_.get(), .events = POLLIN, .revents = 0},
                                   {.fd = other, .events = hang_up_event(), .revents = 0}}};
    ::poll(waiting.data(), waiting.size(), static_cast<int>(limit.count()));
    return waiting[0].revents != 0;
  }

  // A program that is killed closes its files, in any order, a moment before its end is known.
  AgentLocks::Ending find_ending() {
    using enum AgentLocks::Ending;
    constexpr milliseconds kDying{1'000};
    // A program that fails often closes the input on its way out, without waiting for the agent.
    constexpr milliseconds kUnwinding{500};
    if (!has_input_ended_) {
      const bool has_exited = program_exits_within(kDying, STDIN_FILENO);
      if (!has_input_hung_up()) {
        return has_exited ? forked : gone;
      }
      while (input_.read(take_)) {  // The last request may be a release, or `exiting`.
      }
    }
    if (children_.is_program_ending()) {
      static_cast<void>(program_exits_within(kDying));  // Its children get their new parent.
      return gone;
    }
    const bool exits = locks_.depends_on_ending() && program_exits_within(kUnwinding);
    return exits || children_.is_program_ending() ? gone : closed;
  }

  // The program may be waiting for this, and its children for the program's exit.
  static void close_output() {
    const UniqueFd nothing(::open("/dev/null", O_WRONLY | O_CLOEXEC));
    ::dup2(nothing.get(), STDOUT_FILENO);
  }

  void take(std::size_t number, const std::string* line) {
    if (line == nullptr) {
      output_.put(bad_line_event(
          std::nullopt, number,
          "the request is too long; the limit is " + std::to_string(kAgentLineMax) + " bytes"));
      return;
    }
    if (line->empty()) {
      return;
    }
    auto request = parse_agent_request(*line);
    if (request) {
      if (request->warns_if_local) {
        set_library_user(LibraryUser::agent_of_application);
      }
      locks_.obey(std::move(*request));
    } else {
      output_.put(bad_line_event(request.error().id, number, request.error().why));
    }
  }

  std::shared_ptr<CallInbox> inbox_ = std::make_shared<CallInbox>();
  AgentInput input_{STDIN_FILENO};
  AgentOutput output_{STDOUT_FILENO};
  UniqueFd program_;  // readable when it has ended
  ProgramChildren children_;
  AgentLocks locks_;
  AgentInput::Take take_ = [this](std::size_t number, const std::string* line) {
    take(number, line);
  };
  bool over_ = false;
  bool has_input_ended_ = false;
  std::uint64_t open_at_ = 0;  // The input was still open after the listing of this time.
};

}  // namespace

int agent_command(std::span<const std::string> words) {
  CLI::App app(
      "Holds any number of locks for the program that started it. The agent reads requests from "
      "stdin and writes events to stdout, one JSON object per line. When stdin is closed, it "
      "releases the locks whose work has ended, and exits.",
      "dex-lock agent");
  app.group("Hold a lock");
  app.footer(R"(requests (see docs/reference/agent.md for the full list):
  {"id":1,"do":"acquire","name":"demo"}  wait for the lock demo, and hold it
  {"id":2,"do":"release","lock":1}  release it
examples:
  # type requests by hand; press Ctrl-D to exit
  dex-lock agent
)");
  std::vector<pid_t> outlived;
  app.add_option("--outlive", outlived,
                 "only wait up to 2 s for these agents to exit, and then die of SIGTERM")
      ->type_name("PID,...")
      ->delimiter(',');
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (!outlived.empty()) {
    outlive(outlived);
    return 128 + SIGTERM;  // Process 1 cannot die of its own signal.
  }
  const pid_t program = ::getppid();
  leave_signals_to_program();
  detach_if_asked();
  {
    const auto connected = connect_on_demand();  // A failure is reported with the first request.
    AgentLoop loop(program);
    loop.run();
    if (!loop.end()) {
      static_cast<void>(give_up_releases());
      complain_at_once(
          "warning: the lock servers did not confirm this program's last requests in time, so a "
          "lock may stay held until it expires | check the servers with dex-lock status");
      std::_Exit(static_cast<int>(ExitStatus::not_held));  // threads are at work still
    }
  }
  static_cast<void>(Lease::wait_for_background(limit_for_exit(kAgentEndLimit)));
  return static_cast<int>(ExitStatus::ok);
}

}  // namespace dexlock
