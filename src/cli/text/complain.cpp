#include "cli/text/complain.hpp"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <vector>

#include "base/message_lines.hpp"
#include "cli/text/interpreter_problem.hpp"
#include "cli/text/shown_text.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/one_shot.hpp"

namespace dexlock {
namespace {

std::string program_name = "dex-lock";

}  // namespace

void name_program(const std::string& name) { program_name = name; }

int print(const std::string& text, std::FILE* to) {
  const bool has_failed_before = std::ferror(to) != 0;
  const bool all = std::fwrite(text.data(), 1, text.size(), to) == text.size();
  if (std::fflush(to) == 0 && all) {
    return static_cast<int>(ExitStatus::ok);
  }
  // A reader such as head closes its pipe on purpose.
  if (const int error = errno; to == stdout && error != EPIPE && !has_failed_before) {
    complain(std::string("cannot write to stdout: ") + std::strerror(error) +
             "; check where the output is redirected");
  }
  return static_cast<int>(ExitStatus::damaged);
}

std::string complaint(const std::string& text) {
  return program_name + ": " + shown_message(text, "\n  ") + '\n';
}

void complain(const std::string& text) {
  const std::string line = complaint(text);
  std::fwrite(line.data(), 1, line.size(), stderr);
}

void complain_of(const Remarks& remarks, bool verbose, const std::string& said) {
  std::vector<std::string> shown{said};
  const auto show_once = [&](const std::string& text) {
    if (std::ranges::find(shown, text) == shown.end()) {
      complain(text);
      shown.push_back(text);
    }
  };
  std::ranges::for_each(remarks.warnings, show_once);
  if (verbose) {
    std::ranges::for_each(remarks.notes, show_once);
  }
}

std::string cannot_run(const std::string& program, int error) {
  if (const std::string cause = error == ENOENT ? interpreter_problem(program) : "";
      !cause.empty()) {
    return "cannot run " + unbroken(program) + ": " + cause;
  }
  return "cannot run " + unbroken(program) + ": " + std::strerror(error) +
         (error == ENOENT && program.contains(' ')
              ? "; the whole string was treated as the program name, so remove the quotes or run "
                "it with sh -c"
              : "");
}

bool stderr_takes_more() {
  pollfd to{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
  // macOS answers POLLNVAL for devices such as /dev/tty, which it cannot poll.
  return ::poll(&to, 1, 0) == 1 && (to.revents & (POLLOUT | POLLNVAL)) != 0;
}

void complain_at_once(const std::string& text) {
  constexpr std::size_t kPipeTakes = 2048;  // what fits for sure where there is room at all
  if (stderr_takes_more()) {
    complain(text.substr(0, kPipeTakes));
  }
}

}  // namespace dexlock
