// These tests run against both the system's own implementation and the POSIX one.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <fstream>
#include <thread>

#include "os/environment.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/descriptors.hpp"
#include "os/platform/events.hpp"
#include "os/platform/files.hpp"
#include "os/process/process_tree.hpp"
#include "os/start_child.hpp"
#include "scratch_directory.hpp"

namespace dexlock::platform_test {
namespace {

using namespace std::chrono_literals;

bool is_readable(int fd, int wait_ms = 0) {
  pollfd watched{.fd = fd, .events = POLLIN, .revents = 0};
  return ::poll(&watched, 1, wait_ms) == 1;
}

TEST(Platform, AWakerIsReadableUntilItIsClearedHoweverOftenItIsWoken) {
  const Waker waker;
  EXPECT_FALSE(is_readable(waker.fd()));
  for (int count = 0; count < 100'000; ++count) {
    waker.wake();
  }
  EXPECT_TRUE(is_readable(waker.fd()));
  waker.clear();
  EXPECT_FALSE(is_readable(waker.fd()));
}

TEST(Platform, ATimerReturnsAtItsDeadlineOrForADescriptor) {
  const Waker waker;
  std::array watched{pollfd{.fd = waker.fd(), .events = POLLIN, .revents = 0}};
  const auto deadline = boot_time() + 50ms;
  BootTimer().poll_until(watched, deadline);
  EXPECT_GE(boot_time(), deadline);
  waker.wake();
  BootTimer().poll_until(watched, deadline + 1h);
  EXPECT_NE(watched[0].revents, 0);
}

TEST(Platform, TheExitOfAProcessIsReportedBeforeItIsReaped) {
  const auto pid = start_child({.words = shell_words("exec sleep 1000")});
  ASSERT_TRUE(pid);
  const UniqueFd exited = open_exit_fd(*pid);
  EXPECT_FALSE(is_readable(exited.get(), 50));
  ::kill(*pid, SIGKILL);
  EXPECT_TRUE(is_readable(exited.get(), 60'000));
  EXPECT_EQ(::waitpid(*pid, nullptr, 0), *pid);
}

TEST(Platform, AFileLockOutlastsTheClosingOfAnotherDescriptor) {
  const ScratchDirectory scratch;
  const auto path = scratch.path() / "lock";
  const auto open = [&] { return UniqueFd(::open(path.c_str(), O_RDWR | O_CREAT, 0600)); };
  const UniqueFd first = open();
  ASSERT_EQ(try_lock_file(first.get()), 0);
  EXPECT_EQ(try_lock_file(open().get()), EAGAIN);
  EXPECT_EQ(try_lock_file(open().get()), EAGAIN);
  unlock_file(first.get());
  EXPECT_EQ(try_lock_file(open().get()), 0);
}

TEST(Platform, ReservingSpaceKeepsTheContentsAndTheWayThatTheFileIsWritten) {
  const ScratchDirectory scratch;
  const auto path = scratch.path() / "data";
  std::ofstream(path) << "kept";
  const UniqueFd file(::open(path.c_str(), O_RDWR));
  ASSERT_EQ(reserve_space(file.get(), 2, 99'998), 0);
  ASSERT_EQ(::pwrite(file.get(), "K", 1, 0), 1);
  EXPECT_EQ(read_whole(path), "Kept" + std::string(99'996, '\0'));
}

TEST(Platform, AProcessFileCannotBeOpenedAfterItsProcessIsKilled) {
  auto pipe = open_pipe().value();
  const pid_t child = ::fork();
  if (child == 0) {
    const auto file = ProcessFile::create("dex-lock-test");
    static_cast<void>(!::write(pipe.second.get(), file->path().c_str(), file->path().size()));
    ::pause();
  }
  pipe.second.reset();
  std::array<char, 4096> path{};
  ASSERT_GT(::read(pipe.first.get(), path.data(), path.size() - 1), 0);
  EXPECT_GE(ProcessFile::open(path.data()).get(), 0);
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  EXPECT_EQ(ProcessFile::open(path.data()).get(), -1);
  EXPECT_EQ(errno, ENOENT);
  ::unlink(path.data());
}

// One orphan keeps only the mark, and the other keeps only the process group.
TEST(Platform, OrphansAreTracedByTheirMarkOrTheirProcessGroup) {
  const std::string mark = "MARK_" + std::to_string(::getpid()) + "=1";
  const auto shell = start_child(
      {.words = shell_words("setsid sleep 1000 & env -i sleep 1000 &"), .settings = {mark}});
  ASSERT_TRUE(shell);
  ::waitpid(*shell, nullptr, 0);
  const auto both_sleep = [&] {
    const auto found = traceable_processes(0, *shell, mark);
    return std::ranges::count(found, "sleep", &ProcessStat::command) == 2;
  };
  for (const auto limit = boot_time() + 60s; !both_sleep() && boot_time() < limit;) {
    std::this_thread::sleep_for(5ms);
  }
  EXPECT_THAT(traceable_processes(0, 0, mark), testing::SizeIs(1));
  EXPECT_THAT(traceable_processes(0, *shell, "OTHER=1"), testing::SizeIs(1));
  const auto all = traceable_processes(0, *shell, mark);
  EXPECT_THAT(all, testing::SizeIs(2));
  signal_each(all, SIGKILL);
}

}  // namespace
}  // namespace dexlock::platform_test
