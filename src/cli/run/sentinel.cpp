#include "cli/run/sentinel.hpp"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <limits>
#include <utility>

#include "cli/run/rules/stop_deadline.hpp"
#include "cli/run/terminal.hpp"
#include "cli/text/standard_streams.hpp"
#include "os/environment.hpp"
#include "os/platform/abilities.hpp"
#include "os/platform/descriptors.hpp"
#include "os/platform/events.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/process_reads.hpp"
#include "os/platform/processes.hpp"
#include "os/platform/spare_descriptors.hpp"
#include "os/platform/stop_support.hpp"
#include "os/process/process_handle.hpp"
#include "os/process/process_tree.hpp"
#include "os/start_child.hpp"

namespace dexlock {
namespace {

constexpr int kQuickLooks = 100;
constexpr int kSlowPollMs = 200;  // for what cannot be killed: another user's, or stuck in a disk

constexpr std::chrono::milliseconds kGoneLimit{5'000};  // it has nothing to do then but to end

// What `run` says: to start; to let go; when to end all. Numbers are as they lie in memory. Behind
// a start come the deadline and Program::words; then, each with a '\0' behind it, the path of its
// group, or nothing, its line and its settings. Each message is preceded by its Length.
using Length = std::uint32_t;
constexpr char kStartInBackground = 'b';
constexpr char kStartInForeground = 'f';
constexpr char kLetGo = 'l';
constexpr char kDeadline = 'd';  // and an Instant
constexpr std::size_t kDeadlineAt = 1;
constexpr std::size_t kWordsAt = kDeadlineAt + sizeof(Instant);
constexpr std::size_t kTextsAt = kWordsAt + sizeof(std::size_t);

// The process itself.
class Watch {
 public:
  Watch(int socket, std::span<const std::string> words, std::string mark)
      : socket_(socket), words_(words), mark_(std::move(mark)) {
    require(::setpgid(0, 0) == 0);  // no signal to the group of `run` is for it
    require(adopt_orphans());
    ::signal(SIGCHLD, SIG_DFL);  // some start their jobs with it ignored
    sigset_t all;
    sigfillset(&all);
    require(::sigprocmask(SIG_SETMASK, &all, nullptr) == 0);
    sigset_t child;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    ended_ = SignalReader(child);
    require(ended_.fd() >= 0);
    require(reserve_descriptors(1));  // A search opens one file at a time.
  }

  [[noreturn]] void go_on() {
    while (true) {
      const short hear_and_tell = unsent_ ? POLLIN | POLLOUT : POLLIN;
      std::array<pollfd, 2> watched{pollfd{socket_, hear_and_tell, 0},
                                    pollfd{ended_.fd(), POLLIN, 0}};
      if (armed_) {
        const Instant present = now();
        timer_.poll_until(watched, present.boot + sleep_before_deadline(latest_, present));
      } else {
        ::poll(watched.data(), watched.size(), -1);
      }
      while (ended_.next()) {
      }
      if (unsent_ && (watched[0].revents & POLLOUT) != 0) {
        tell(*std::exchange(unsent_, std::nullopt));
      }
      // What has been put off is heard first.
      if ((watched[0].revents & ~POLLOUT) != 0) {
        hear();
      } else if (armed_ && is_past_deadline() && !has_unread_message()) {
        armed_ = false;
        kill_all();
        overdue_ = true;
      }
      reap();
    }
  }

 private:
  // The sentinel starts nothing if one of the calls that it depends on has failed.
  void require(bool succeeded) {
    if (!succeeded && setup_error_ == 0) {
      setup_error_ = errno;
    }
  }

  [[nodiscard]] bool is_past_deadline() const {
    return time_to_deadline(latest_, now()).count() <= 0;
  }

  // A later deadline may have arrived while this process was stopped after its wait.
  [[nodiscard]] bool has_unread_message() const {
    pollfd message{.fd = socket_, .events = POLLIN, .revents = 0};
    return ::poll(&message, 1, 0) == 1;
  }

  // This never waits for the rest of a message, because `run` may have been stopped in the middle.
  void hear() {
    std::array<char, 4096> bytes;  // NOLINT(cppcoreguidelines-pro-type-member-init)
    const ssize_t size = ::recv(socket_, bytes.data(), bytes.size(), 0);
    if (size < 0 && (errno == EINTR || errno == EAGAIN)) {
      return;
    }
    if (size <= 0) {
      if (latest_.boot.count() != 0) {  // something was started
        kill_all();
      }
      ::_exit(0);
    }
    unread_.append(bytes.data(), static_cast<std::size_t>(size));
    for (Length length = 0; unread_.size() >= sizeof length;) {
      std::memcpy(&length, unread_.data(), sizeof length);
      if (unread_.size() < sizeof length + length) {
        break;
      }
      obey(unread_.substr(sizeof length, length));
      unread_.erase(0, sizeof length + length);
    }
  }

  void obey(const std::string& said) {
    if (said.front() == kLetGo) {
      ::_exit(0);
    }
    set_deadline(said);
    if (said.front() == kDeadline) {
      return;
    }
    std::size_t words = 0;
    std::memcpy(&words, said.data() + kWordsAt, sizeof words);
    std::vector<std::string> texts;
    for (std::size_t at = kTextsAt; at < said.size(); at += texts.back().size() + 1) {
      texts.emplace_back(said.c_str() + at);
    }
    if (!texts[0].empty() && !group_) {
      group_.emplace(Cgroup::at(std::move(texts[0]), ::getppid()));
    }
    const std::vector<std::string> line = shell_words(texts[1]);
    start(words > 0 ? words_.last(words) : line, {texts.begin() + 2, texts.end()},
          said.front() == kStartInForeground);
    if (words > 0) {  // the command: nothing comes after it
      leave_streams({STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO});
    }
  }

  void set_deadline(const std::string& said) {
    said.copy(reinterpret_cast<char*>(&latest_), sizeof latest_, kDeadlineAt);
    armed_ = true;
  }

  void start(std::span<const std::string> words, std::vector<std::string> settings,
             bool foreground) {
    overdue_ = false;
    if (setup_error_ != 0) {
      tell({Sentinel::News::Kind::not_run, 0, setup_error_, {}});
      return;
    }
    const ChildProgram program{.words = words,
                               .settings = std::move(settings),
                               .dies_with_us = true,
                               .ready = [foreground] {
                                 if (foreground) {
                                   set_foreground(::getpid());
                                 }
                                 return true;
                               }};
    const auto started = is_past_deadline()  // it, or `run`, was stopped meanwhile
                             ? std::unexpected(ETIME)
                             : group_ ? group_->start(program) : start_child(program);
    if (started) {
      command_pid_ = process_group_ = *started;
      tell({Sentinel::News::Kind::started, *started, 0, {}});
    } else {
      tell({Sentinel::News::Kind::not_run, 0, started.error(), {}});
    }
  }

  static bool has_children() {
    siginfo_t child{};
    return ::waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) == 0 || errno != ECHILD;
  }

  // Such a child proves that no unrelated group has been given the number since the command exited.
  [[nodiscard]] bool has_child_in_process_group() const {
    siginfo_t child{};
    return process_group_ != 0 && ::waitid(P_PGID, static_cast<id_t>(process_group_), &child,
                                           WEXITED | WNOHANG | WNOWAIT) == 0;
  }

  void reap() {
    int status = 0;
    for (pid_t pid = 0; (pid = ::waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0;) {
      if (pid != command_pid_) {
        continue;
      }
      if (WIFSTOPPED(status)) {
        tell({Sentinel::News::Kind::stopped, pid, WSTOPSIG(status), now()});
      } else {
        tell({Sentinel::News::Kind::ended, pid, status, now(), overdue_, has_children()});
        command_pid_ = 0;  // what it has left may get its number
      }
    }
  }

  // `run` may be stopped and read nothing: that the command has stopped is forgotten then, not that
  // it has ended.
  void tell(const Sentinel::News& news) {
    const bool sent = ::send(socket_, &news, sizeof news, MSG_NOSIGNAL) >= 0;
    const bool waits = !sent && errno == EAGAIN && news.kind != Sentinel::News::Kind::stopped;
    unsent_ = waits ? std::optional(news) : std::nullopt;
  }

  // What is killed may have started something meanwhile. That the command has ended is told when
  // nothing is left.
  void kill_all() const {
    // These two work even if /proc hides the processes or cannot be read at the moment.
    if (command_pid_ != 0) {
      ::kill(-command_pid_, SIGKILL);
      if (group_) {
        group_->kill();
      }
    }
    // Looked at twice: a process may have got a number that one look had passed already.
    int looks = 0;
    for (int empty = 0; empty < 2;) {
      const ReadFailures failures;
      const auto left = below();
      if (left.empty() && !failures.any()) {
        ++empty;
        continue;
      }
      empty = 0;
      if (group_) {
        group_->kill();
      }
      if (has_child_in_process_group()) {
        ::kill(-process_group_, SIGKILL);
      }
      signal_each(left, SIGKILL);
      ::poll(nullptr, 0, ++looks < kQuickLooks ? kKillPollMs : kSlowPollMs);
    }
  }

  [[nodiscard]] std::vector<ProcessStat> below() const {
    return mark_.empty() ? survivors_below(::getpid(), group_ ? &*group_ : nullptr)
                         : traceable_processes(::getpid(), process_group_, mark_);
  }

  int socket_;
  std::span<const std::string> words_;
  std::string mark_;
  std::string unread_;
  std::optional<Cgroup> group_;  // since something was started there
  SignalReader ended_;
  int setup_error_ = 0;
  BootTimer timer_;
  bool armed_ = false;  // the deadline is set, and nothing has been killed for it yet
  Instant latest_{};    // the deadline; none: nothing may be started
  bool overdue_ = false;
  std::optional<Sentinel::News> unsent_;
  pid_t command_pid_ = 0;
  pid_t process_group_ = 0;  // This is kept after the command has exited.
};

std::string with_deadline(char what, Instant deadline) {
  std::string said(kWordsAt, what);
  std::memcpy(said.data() + kDeadlineAt, &deadline, sizeof deadline);
  return said;
}

// Returns false and sets errno if it fails. A message of a few bytes is sent whole or not at all.
bool send_to_sentinel(int socket, const std::string& message, Blocking blocking) {
  const auto length = static_cast<Length>(message.size());
  const std::string framed =
      std::string(reinterpret_cast<const char*>(&length), sizeof length) + message;
  for (std::string_view rest = framed; !rest.empty();) {
    const ssize_t sent = ::send(socket, rest.data(), rest.size(), MSG_NOSIGNAL);
    if (sent >= 0) {
      rest.remove_prefix(static_cast<std::size_t>(sent));
    } else if (errno == EAGAIN && (blocking == Blocking::yes || rest.size() < framed.size())) {
      pollfd room{.fd = socket, .events = POLLOUT, .revents = 0};
      ::poll(&room, 1, -1);
    } else {
      return false;
    }
  }
  return true;
}

}  // namespace

Result<Sentinel> Sentinel::begin(std::span<const std::string> words) {
  if (const auto supported = check_stop_support(); !supported) {
    return std::unexpected(supported.error());
  }
  auto ends = open_socket_pair(SOCK_STREAM, Blocking::no);
  if (!ends) {
    return fail(Errc::io, std::string("cannot create a socket pair to supervise the command: ") +
                              std::strerror(errno));
  }
  auto& [ours, its] = *ends;
  // The name is unique, so that a nested run adds its mark instead of replacing this one.
  const std::string mark =
      abilities().adopts_older_orphans ? "" : "DEXLOCK_RUN_" + random_hex(8) + "=1";
  const pid_t pid = ::fork();
  if (pid < 0) {
    return fail(Errc::io, std::string("cannot start a process: ") + std::strerror(errno));
  }
  if (pid == 0) {
    ours = UniqueFd();
    Watch(its.get(), words, mark).go_on();
  }
  return Sentinel(pid, std::move(ours), mark);
}

void Sentinel::end() {
  if (socket_.get() < 0) {
    return;
  }
  if (!alive_) {  // and waited for: its pid may be another's
    socket_ = UniqueFd();
    return;
  }
  if (let_go_) {
    if (!ends_within(kGoneLimit)) {
      kill();
    }
  } else {
    ::kill(pid_, SIGCONT);
  }
  socket_ = UniqueFd();
  wait_for_end();
}

void Sentinel::go_on() const {
  if (const auto stat = read_process_stat(pid_); alive_ && (!stat || stat->state == 'T')) {
    ::kill(pid_, SIGCONT);
  }
}

void Sentinel::wait_for_end() const {
  while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
}

void Sentinel::start(const Program& program, bool foreground, Instant deadline) {
  std::string text = with_deadline(foreground ? kStartInForeground : kStartInBackground, deadline);
  text.append(reinterpret_cast<const char*>(&program.words), sizeof program.words);
  const auto add = [&text](const std::string& one) { text.append(one.c_str(), one.size() + 1); };
  add(program.group != nullptr ? program.group->path() : "");
  add(program.line);
  std::ranges::for_each(program.settings, add);
  if (!mark_.empty()) {
    add(mark_);
  }
  if (!send_to_sentinel(socket_.get(), text, Blocking::yes)) {
    refused_ = errno;
  } else {
    deadline_ = deadline;
  }
}

void Sentinel::set_deadline(Instant deadline) {
  constexpr std::chrono::milliseconds kWorthSaying{1};  // two clocks are read for it, so it jitters
  if (elapsed_for_holder(deadline_, deadline) < kWorthSaying &&
      elapsed_for_holder(deadline, deadline_) < kWorthSaying) {
    return;
  }
  const std::string said = with_deadline(kDeadline, deadline);
  // One that is dead or stopped does not take it.
  if (send_to_sentinel(socket_.get(), said, Blocking::no)) {
    deadline_ = deadline;
  }
}

std::optional<Sentinel::News> Sentinel::next(std::chrono::milliseconds wait) {
  if (const int why = std::exchange(refused_, 0); why != 0) {
    return News{.kind = News::Kind::not_run, .pid = 0, .value = why, .at = {}};
  }
  pollfd heard{.fd = socket_.get(), .events = POLLIN, .revents = 0};
  if (wait.count() > 0) {
    constexpr std::int64_t kLongest = std::numeric_limits<int>::max();  // of a wait that poll takes
    ::poll(&heard, 1, static_cast<int>(std::min<std::int64_t>(wait.count(), kLongest)));
  }
  News news;
  ssize_t got = 0;
  do {
    got = ::recv(socket_.get(), &news, sizeof news, 0);
  } while (got < 0 && errno == EINTR);
  if (got < 0 && errno == EAGAIN) {
    return std::nullopt;
  }
  alive_ = got == sizeof news;
  if (!alive_) {
    wait_for_end();  // only then what it leaves is ours
  }
  return alive_ ? news : News{.kind = News::Kind::ended, .pid = 0, .value = SIGKILL, .at = now()};
}

bool Sentinel::ends_within(std::chrono::milliseconds limit) const {
  return ProcessHandle(pid_).exits_within(limit);
}

void Sentinel::let_go() {
  send_to_sentinel(socket_.get(), std::string(1, kLetGo), Blocking::no);
  let_go_ = true;
}

void Sentinel::kill() { ::kill(pid_, SIGKILL); }

}  // namespace dexlock
