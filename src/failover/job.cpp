#include "failover/job.hpp"

#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <string_view>

#include "os/platform/clock.hpp"
#include "os/platform/descriptors.hpp"
#include "os/platform/spare_descriptors.hpp"
#include "os/process/process_handle.hpp"
#include "os/start_child.hpp"

namespace dexlock {
namespace {

constexpr int kNotExecutable = 126;
constexpr int kSignalled = 128;
constexpr int kReadsMax = 16;

// Called in the child.
bool is_in_time(const char* program, std::chrono::nanoseconds not_after) {
  constexpr std::string_view kTooLate = ": not started, because the lock may have expired\n";
  if (boot_time() < not_after) {
    return true;
  }
  static_cast<void>(!::write(STDERR_FILENO, program, std::strlen(program)));
  static_cast<void>(!::write(STDERR_FILENO, kTooLate.data(), kTooLate.size()));
  ::_exit(kNotExecutable);
}

}  // namespace

Job::Job(const PackageStep& step, const PackageTree& tree, const std::vector<std::string>& more,
         Children& children, const JobOutput& kept,
         std::optional<std::chrono::nanoseconds> not_after)
    : children_(children), said_max_(kept.bytes_max), started_(now()), limit_(step.limit) {
  const DescriptorLoan loan(kSpareDescriptorsMax);
  auto pipe = open_pipe();
  if (!pipe) {
    end_ = StepEnd{.status = kNotExecutable, .output = std::strerror(errno)};
    return;
  }
  output_ = std::move(pipe->first);
  const UniqueFd& its = pipe->second;
  ::fcntl(output_.get(), F_SETFL, O_NONBLOCK);
  ChildProgram program{.words = step.words,
                       .settings = step.settings,
                       .descriptors = {kNothing, its.get(), kept.complaints ? its.get() : kNothing},
                       .apart = true,
                       .dies_with_us = not_after.has_value(),
                       .unwaited = true};
  program.settings.insert(program.settings.end(), more.begin(), more.end());
  program.settings.push_back(tree.mark());
  if (not_after) {
    program.ready = [&] { return is_in_time(step.words.front().c_str(), *not_after); };
  }
  const auto started =
      tree.group() != nullptr ? tree.group()->start(program) : start_child(program);
  if (!started) {
    end_ = StepEnd{.status = kNotExecutable, .output = std::strerror(started.error())};
    return;
  }
  pid_ = *started;
  children_.expect(pid_);
  handle_ = open_exit_fd(pid_);
}

Job::~Job() {
  if (!end_ && !children_.status_of(pid_)) {  // else its number may be a stranger's
    kill();
  }
  children_.forget(pid_);
  output_.reset();
  handle_.reset();
  // The reserve returns to the lowest numbers, which stay usable if the limit is lowered.
  const DescriptorLoan loan(kSpareDescriptorsMax);
}

std::chrono::nanoseconds Job::next_time() const {
  // The timer runs on the boot clock, which can be a tenth too slow.
  const Instant present = now();
  const Nanoseconds left = time_left(present);
  const Nanoseconds pause = left - left / 10;
  return present.boot + (handle_.get() >= 0 ? pause : std::min<Nanoseconds>(pause, kExitPoll));
}

void Job::kill() const {
  if (::kill(-pid_, SIGKILL) != 0) {
    ::kill(pid_, SIGKILL);  // it has no process group of its own yet
  }
}

void Job::read_output() {
  std::array<char, 4096> bytes{};
  // Who writes faster than this reads must not keep it from looking at the time.
  for (int reads = 0; reads < kReadsMax && output_.get() >= 0; ++reads) {
    const ssize_t got = ::read(output_.get(), bytes.data(), bytes.size());
    if (got < 0 && errno == EINTR) {
      continue;
    }
    if (got == 0) {
      output_.reset();
    }
    if (got <= 0) {
      return;
    }
    said_.append(bytes.data(), static_cast<std::size_t>(got));
    if (said_.size() > said_max_) {
      said_.erase(0, said_.size() - said_max_);
    }
  }
}

std::optional<StepEnd> Job::ended() {
  if (!end_) {
    look();
  }
  return end_;
}

void Job::look() {
  read_output();
  if (const auto status = children_.status_of(pid_)) {
    read_output();
    end_ = StepEnd{
        .status = WIFSIGNALED(*status) ? kSignalled + WTERMSIG(*status) : WEXITSTATUS(*status),
        .output = said_};
  } else if (time_left(now()).count() <= 0) {
    kill();  // it may take its time to die: nobody waits for that
    end_ = StepEnd{.timed_out = true, .status = kSignalled + SIGKILL, .output = said_};
  }
  if (end_) {
    handle_.reset();
  }
}

}  // namespace dexlock
