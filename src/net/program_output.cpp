#include "net/program_output.hpp"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <utility>

#include "net/child_process.hpp"
#include "net/printable_line.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kProgramLimit{60};
constexpr int kProgramLimitFactorMax = 5;
constexpr std::size_t kProgramOutputMax = 1 << 20;
constexpr std::size_t kComplaintBytesMax = 400;

// Reads what is available, and stops polling the stream at its end.
void collect_output(pollfd& stream, std::string& text) {
  std::array<char, 4096> buffer{};
  while (stream.fd >= 0 && text.size() <= kProgramOutputMax) {
    const ssize_t size = ::read(stream.fd, buffer.data(), buffer.size());
    if (size <= 0) {
      stream.fd = size < 0 && (errno == EAGAIN || errno == EINTR) ? stream.fd : -1;
      return;
    }
    text.append(buffer.data(), static_cast<std::size_t>(size));
  }
}

// Where the kernel cannot end the program together with this process, a shell does it. The shell
// waits for the end of its input, so its process must be destroyed before that socket.
struct ProgramWatcher {
  UniqueFd input;
  ChildProcess shell;
};

ProgramWatcher watch_program(const ChildProcess& program) {
  if (!program.is_tethered()) {
    const std::string script = "read -r line; kill -KILL -" + std::to_string(program.pid());
    if (auto shell = ChildProcess::start({"/bin/sh", "-c", script})) {
      return {std::move(shell->streams.stdin_socket), std::move(shell->child)};
    }
  }
  return {};
}

}  // namespace

Result<std::string> program_output(const std::vector<std::string>& words,
                                   const std::vector<std::string>& settings) {
  auto result = ChildProcess::start(words, false, settings);
  if (!result) {
    return std::unexpected(result.error());
  }
  ChildProcess::Started& started = *result;
  const ProgramWatcher watcher = watch_program(started.child);
  started.streams.stdin_socket = {};
  std::array<pollfd, 3> waits{{{started.streams.stdout_pipe.get(), POLLIN, 0},
                               {started.streams.stderr_pipe.get(), POLLIN, 0},
                               {started.child.pidfd(), POLLIN, 0}}};
  std::string output;
  std::string complaint;
  const auto failure = [&](const std::string& what, Errc code = Errc::bad_config) {
    std::ranges::replace(complaint, '\n', ' ');
    complaint.erase(complaint.find_last_not_of(' ') + 1);
    return fail(
        code,
        printable_line(words.front(), kComplaintBytesMax) + ' ' + what +
            (complaint.empty() ? "" : " (" + printable_line(complaint, kComplaintBytesMax) + ')'));
  };
  static std::atomic<int> timeouts = 0;
  const auto limit = kProgramLimit * std::min(timeouts + 1, kProgramLimitFactorMax);
  const auto until = std::chrono::steady_clock::now() + limit;
  while (std::chrono::steady_clock::now() < until) {
    ::poll(waits.data(), waits.size(), 1000);
    const auto status = started.child.peek();
    collect_output(waits[0], output);
    collect_output(waits[1], complaint);
    if (std::max(output.size(), complaint.size()) > kProgramOutputMax) {
      return failure("printed more than 1 MiB");
    }
    if (status && status->signal != 0) {
      return failure("was killed by signal " + std::to_string(status->signal));
    }
    if (status && status->exit_status > 0) {
      return failure("failed with exit status " + std::to_string(status->exit_status));
    }
    if (status) {
      started.child.reap();
      return output;
    }
  }
  ++timeouts;
  return failure("did not finish within " + std::to_string(limit.count()) + " seconds",
                 Errc::no_quorum);
}

}  // namespace dexlock
