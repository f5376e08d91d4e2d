#include "cli/agent/agent_command.hpp"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cstdlib>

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
    for (const int signal : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP}) {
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
      auto until = locks_.tell_deadlines();
      if (locks_.would_be_crash()) {
        until = std::min(until.value_or(nanoseconds::max()), children_.track());
      }
      step(until);
    }
    if (has_forked_) {
      locks_.abandon_all();
    } else if (locks_.would_be_crash()) {
      static_cast<void>(program_exits_soon());  // Its children get their new parent first.
      locks_.abandon_unfinished();
    }
  }

  // Gives all locks back. False: not in time.
  bool end() {
    locks_.end();
    nanoseconds progress_at = boot_time();
    milliseconds limit = kAgentEndLimit;
    std::size_t left = locks_.left();
    while ((left > 0 || !output_.empty()) && boot_time() < progress_at + limit) {
      step(progress_at + limit);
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
        {.fd = output_.closed() ? -1 : STDOUT_FILENO, .events = output, .revents = 0},
        {.fd = inbox_->fd(), .events = POLLIN, .revents = 0},
        {.fd = over_ ? -1 : program_.get(), .events = POLLIN, .revents = 0},
    }};
    ::poll(waiting.data(), waiting.size(), poll_time(until));
    if (waiting[2].revents != 0) {
      inbox_->run();
    }
    if (waiting[0].revents != 0) {
      over_ = input != POLLIN || !input_.read(take_);
    }
    if (waiting[3].revents != 0) {
      on_program_exit();
      over_ = true;
    }
    output_.write();
    if (!over_ && (output_.closed() || (waiting[1].revents & (POLLERR | POLLHUP)) != 0)) {
      leave_if_killed();
      over_ = true;  // who reads no more learns of no loss
    }
  }

  // A program that is killed closes its files a moment before its end is known.
  [[nodiscard]] bool program_exits_soon() const {
    constexpr int kEndingMs = 1000;
    pollfd program{.fd = program_.get(), .events = POLLIN, .revents = 0};
    return ::poll(&program, 1, kEndingMs) > 0;
  }

  void leave_if_killed() {
    if (program_exits_soon()) {
      on_program_exit();
    }
  }

  // The last request may be a release, or the report of a normal exit.
  void read_last_requests() {
    pollfd input{.fd = STDIN_FILENO, .events = hang_up_event(), .revents = 0};
    while (::poll(&input, 1, 0) > 0 && input_.read(take_)) {
    }
  }

  // The program has ended. If its end of the input is still open, a process has it that the program
  // forked, which may be at work under the locks: they are not given back, but run out. Requests
  // that are still waiting are withdrawn in either case.
  void on_program_exit() {
    pollfd input{.fd = STDIN_FILENO, .events = hang_up_event(), .revents = 0};
    has_forked_ = ::poll(&input, 1, 0) == 0;
    if (!has_forked_) {
      read_last_requests();
    }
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
  bool has_forked_ = false;  // The program has exited, and a child of it has the input open.
};

}  // namespace

int agent_command(std::span<const std::string> words) {
  CLI::App app(
      "Holds any number of locks for the program that started it. The agent reads requests from "
      "stdin and writes events to stdout, one JSON object per line. When stdin is closed, it "
      "releases all locks and exits.",
      "dex-lock agent");
  app.group("Hold a lock");
  app.footer(R"(requests (see docs/reference/agent.md for the full list):
  {"id":1,"do":"acquire","name":"demo"}  wait for the lock demo, and hold it
  {"id":2,"do":"release","lock":1}  release it
examples:
  # type requests by hand; press Ctrl-D to exit
  dex-lock agent
)");
  if (const auto status = parse_words(app, words)) {
    return *status;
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
      std::_Exit(static_cast<int>(ExitStatus::not_held));  // threads are at work still
    }
  }
  static_cast<void>(Lease::wait_for_background(limit_for_exit(kAgentEndLimit)));
  return static_cast<int>(ExitStatus::ok);
}

}  // namespace dexlock
