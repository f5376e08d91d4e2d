#include "net/program_output.hpp"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>

#include "net/child_process.hpp"
#include "net/printable_line.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kProgramLimit{60};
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

}  // namespace

Result<std::string> program_output(const std::vector<std::string>& words,
                                   const std::vector<std::string>& settings) {
  auto result = ChildProcess::start(words, false, settings);
  if (!result) {
    return std::unexpected(result.error());
  }
  ChildProcess::Started& started = *result;
  started.streams.stdin_socket = {};
  std::array<pollfd, 3> waits{{{started.streams.stdout_pipe.get(), POLLIN, 0},
                               {started.streams.stderr_pipe.get(), POLLIN, 0},
                               {started.child.pidfd(), POLLIN, 0}}};
  std::string output;
  std::string complaint;
  const auto failure = [&](const std::string& what) {
    std::ranges::replace(complaint, '\n', ' ');
    complaint.erase(complaint.find_last_not_of(' ') + 1);
    return fail(
        Errc::bad_config,
        printable_line(words.front(), kComplaintBytesMax) + ' ' + what +
            (complaint.empty() ? "" : " (" + printable_line(complaint, kComplaintBytesMax) + ')'));
  };
  const auto until = std::chrono::steady_clock::now() + kProgramLimit;
  while (std::chrono::steady_clock::now() < until) {
    ::poll(waits.data(), waits.size(), 1000);
    const auto status = started.child.reap();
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
      return output;
    }
  }
  return failure("did not finish within a minute");
}

}  // namespace dexlock
