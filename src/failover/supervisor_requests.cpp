#include "failover/supervisor_requests.hpp"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>

#include <cerrno>
#include <cstddef>
#include <utility>

#include "failover/guard_socket.hpp"
#include "failover/saying.hpp"
#include "failover/supervisor_lock.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/descriptors.hpp"
#include "os/small_file.hpp"

namespace dexlock {
namespace {

using AnswerKind = SupervisorAnswer::Kind;

constexpr const char* kRequestSocket = "requests";
constexpr std::size_t kCallersMax = 16;  // The supervisor needs its descriptors to stop a package.
constexpr int kRequestPauseMs = 50;
// A supervisor creates its socket immediately after it has taken its lock.
constexpr int kTriesWithoutSocket = 20;

UniqueFd open_package_directory(const std::filesystem::path& directory) {
  return UniqueFd(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

// Returns no words if the connection closes or the deadline passes.
Words await_supervisor(int socket, std::chrono::nanoseconds deadline) {
  Words words;
  while (receive_words(socket, words) == Heard::nothing && boot_time() < deadline) {
    pollfd answer{.fd = socket, .events = POLLIN, .revents = 0};
    ::poll(&answer, 1, kRequestPauseMs);
  }
  return words;
}

SupervisorAnswer final_supervisor_answer(const Words& words) {
  const AnswerKind failure = words.front() == "invalid" ? AnswerKind::invalid : AnswerKind::refused;
  return {words.front() == "done" ? AnswerKind::done : failure, words.size() > 1 ? words[1] : ""};
}

SupervisorAnswer signal_supervisor(int pid, const std::string& request) {
  const bool is_sent =
      request == "ping" || ::kill(pid, request == "reload" ? SIGUSR1 : SIGQUIT) == 0;
  return {is_sent ? AnswerKind::unconfirmed : AnswerKind::absent};
}

}  // namespace

SupervisorRequests::SupervisorRequests(const std::filesystem::path& directory)
    : listener_(listen_in(open_package_directory(directory), kRequestSocket)) {
  if (const int error = errno; listener_.get() < 0) {
    say("warning: failover reload and restart will get no confirmation: " +
        os_error(directory / kRequestSocket, "cannot create the socket", error).text);
  }
}

std::vector<int> SupervisorRequests::fds() const {
  std::vector<int> all{can_accept_ && callers_.size() < kCallersMax ? listener_.get() : -1};
  for (const Caller& caller : callers_) {
    if (caller.request.empty()) {
      all.push_back(caller.socket.get());
    }
  }
  return all;
}

std::vector<std::string> SupervisorRequests::take() {
  while (callers_.size() < kCallersMax) {
    UniqueFd socket = accept_connection(listener_.get(), Blocking::no);
    // After an error such as EMFILE, the listener stays readable, so polling it would spin.
    can_accept_ = socket.get() >= 0 || errno == EAGAIN;
    if (socket.get() < 0) {
      break;
    }
    callers_.push_back({.socket = std::move(socket)});
  }
  std::vector<std::string> requests;
  for (Caller& caller : callers_) {
    Words words;
    if (!caller.request.empty() || receive_words(caller.socket.get(), words) == Heard::nothing) {
      continue;
    }
    if (words.empty() || words.front().empty()) {
      caller.socket.reset();
    } else {
      caller.request = words.front();
      requests.push_back(caller.request);
    }
  }
  std::erase_if(callers_, [](const Caller& caller) { return caller.socket.get() < 0; });
  return requests;
}

void SupervisorRequests::answer(std::string_view request, const Words& words) {
  for (const Caller& caller : callers_) {
    if (caller.request == request) {
      send_words(caller.socket.get(), words);
    }
  }
  std::erase_if(callers_, [&](const Caller& caller) { return caller.request == request; });
}

// Another caller's restart closes the connection. The request is then repeated for the new program.
SupervisorAnswer request_of_supervisor(const std::filesystem::path& directory, std::string request,
                                       std::chrono::milliseconds limit) {
  const UniqueFd place = open_package_directory(directory);
  const auto deadline = boot_time() + limit;
  bool was_running = false;
  int tries_without_socket = 0;
  do {
    const UniqueFd socket = connect_to(place, kRequestSocket);
    const bool is_listening = socket.get() >= 0 || errno == EAGAIN;
    if (socket.get() >= 0 && send_words(socket.get(), {request})) {
      const Words words = await_supervisor(socket.get(), deadline);
      if (words == Words{"restarting"}) {
        request = "ping";
      } else if (!words.empty()) {
        return final_supervisor_answer(words);
      }
    }
    if (!is_listening && last_supervisor_in(directory) == 0) {
      return {was_running ? AnswerKind::exited : AnswerKind::absent};
    }
    was_running = true;
    const int pid = is_listening ? 0 : supervisor_in(directory);
    tries_without_socket = pid > 0 ? tries_without_socket + 1 : 0;
    if (tries_without_socket == kTriesWithoutSocket) {
      return signal_supervisor(pid, request);
    }
    ::poll(nullptr, 0, kRequestPauseMs);
  } while (boot_time() < deadline || tries_without_socket > 0);
  return {AnswerKind::timed_out};
}

}  // namespace dexlock
