#include "failover/guard_link.hpp"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <limits>
#include <vector>

#include "base/fields.hpp"
#include "os/platform/descriptors.hpp"
#include "os/start_child.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr const char* kSocket = "guard";
constexpr milliseconds kDeathLimit{1'000};
constexpr int kGreetingTries = 3;               // with guards that have just ended
constexpr milliseconds kGreetingLimit{10'000};  // of one that is started

std::unexpected<Error> refuse(const std::filesystem::path& directory, const std::string& what) {
  return fail(Errc::io, directory.native() + ": " + what + ": " + std::strerror(errno));
}

// Gone: it has just ended.
enum class Greeted { well, gone, silent, wrongly };

Greeted greet(int socket, const std::string& version, milliseconds patience,
              GuardGreeting& greeting, pid_t& pid) {
  if (!send_words(socket, {"hello", version})) {
    return Greeted::gone;
  }
  pollfd answer{.fd = socket, .events = POLLIN, .revents = 0};
  if (::poll(&answer, 1, static_cast<int>(patience.count())) != 1) {
    return Greeted::silent;
  }
  Words words;
  if (receive_words(socket, words) != Heard::message) {
    return Greeted::gone;
  }
  if (words.size() < 6 || words.front() != "hello") {
    return Greeted::wrongly;
  }
  const auto lease = read_lease(words, 6);
  const auto number = parse_number(words[5], std::numeric_limits<pid_t>::max());
  if (!lease || number.value_or(0) == 0) {
    return Greeted::wrongly;
  }
  pid = static_cast<pid_t>(*number);
  greeting = {.version = words[1],
              .lease = *lease,
              .mark = words[2],
              .group = words[3],
              .busy = words[4] == "1"};
  return Greeted::well;
}

}  // namespace

Result<GuardLink> GuardLink::open(const std::filesystem::path& directory,
                                  const std::vector<std::string>& program,
                                  const std::string& version, milliseconds patience,
                                  const std::function<Result<void>()>& before_start) {
  const UniqueFd place(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (place.get() < 0) {
    return refuse(directory, "cannot be opened");
  }
  GuardLink link;
  Greeted greeted = Greeted::gone;
  bool is_new = false;
  for (int tries = 0; greeted == Greeted::gone && tries < kGreetingTries; ++tries) {
    link.socket_ = connect_to(place, kSocket);
    if (link.socket_.get() < 0 && errno == EAGAIN) {
      greeted = Greeted::silent;
      break;
    }
    if (link.socket_.get() < 0 && errno != ENOENT && errno != ECONNREFUSED) {
      return refuse(directory, "cannot connect to the package's guard process");
    }
    if (link.socket_.get() < 0) {
      if (const auto ready = before_start(); !ready) {
        return std::unexpected(ready.error());
      }
      const UniqueFd listener = listen_in(place, kSocket);
      if (listener.get() < 0) {
        return refuse(directory, "cannot create a socket for the package's guard process");
      }
      // No key and no hang-up of a terminal is for it.
      if (const auto started = start_child(
              {.words = program,
               .descriptors = {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO, listener.get()},
               .apart = true,
               .unwaited = true});
          !started) {
        errno = started.error();
        return refuse(directory, "cannot start the package's guard process");
      }
      is_new = true;
      link.socket_ = connect_to(place, kSocket);
    }
    greeted = greet(link.socket_.get(), version, is_new ? kGreetingLimit : patience, link.greeting_,
                    link.pid_);
  }
  if (greeted == Greeted::silent) {
    return fail(Errc::held_by_other,
                directory.native() +
                    ": the package's guard process ('dex-lock failover guard') is not responding; "
                    "kill it, or wait for the package's timeout to expire");
  }
  if (greeted != Greeted::well) {
    return fail(
        Errc::io,
        directory.native() +
            ": the guard process exited immediately or sent an unexpected reply; check its output, "
            "or kill this package's 'dex-lock failover guard' processes and try again");
  }
  link.process_ = ProcessHandle(link.pid_);
  return link;
}

void GuardLink::kill() const { process_.signal(SIGKILL); }

void GuardLink::wait_for_end() const { static_cast<void>(process_.exits_within(kDeathLimit)); }

}  // namespace dexlock
