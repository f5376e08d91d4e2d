#include "os/start_child.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <string>

#include "os/environment.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock::start_child_test {
namespace {

// Its status, as a shell has it.
int status_of(std::expected<pid_t, int> pid) {
  int status = 0;
  EXPECT_EQ(::waitpid(pid.value_or(-1), &status, 0), pid.value_or(0));
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

TEST(StartChild, RunsAProgramWithSettingsInAGroupOfItsOwn) {
  const auto words = shell_words(
      "read -r _ _ _ parent group _ </proc/$$/stat &&"
      " test $parent = $PARENT && test $group = $$ && exit 3");
  EXPECT_EQ(status_of(start_child(
                {.words = words, .settings = {"PARENT=" + std::to_string(::getpid())}})),
            3);
}

TEST(StartChild, WhyItCannotBeRunIsToldToWhoWaits) {
  const std::vector<std::string> nowhere{"/no/such/program"};
  const std::vector<std::string> directory{"/"};
  EXPECT_EQ(start_child({.words = nowhere}).error(), ENOENT);
  EXPECT_EQ(start_child({.words = directory}).error(), EACCES);
  EXPECT_EQ(start_child({.words = shell_words(":"),
                         .ready =
                             [] {
                               errno = ETIME;
                               return false;
                             }})
                .error(),
            ETIME);
}

TEST(StartChild, WhyItCannotBeRunIsWhatItSaysToWhoDoesNotWait) {
  int ends[2] = {-1, -1};
  ASSERT_EQ(::pipe(ends), 0);
  const UniqueFd ours(ends[0]);
  const UniqueFd its(ends[1]);
  const auto status = [&](const std::string& program) {
    return status_of(start_child({.words = std::vector{program},
                                  .descriptors = {kNothing, kNothing, its.get()},
                                  .unwaited = true}));
  };
  EXPECT_EQ(status("/no/such/program"), 127);
  EXPECT_EQ(status("/"), 126);
  char text[100] = {};
  EXPECT_GT(::read(ours.get(), text, sizeof text - 1), 0);
  EXPECT_STREQ(text, "/no/such/program: not found\n/: cannot be executed\n");
}

TEST(StartChild, WhatIsApartHasTheDescriptorsItIsGivenAndNoOthers) {
  int ends[2] = {-1, -1};
  ASSERT_EQ(::pipe(ends), 0);  // not closed by exec
  const UniqueFd ours(ends[0]);
  UniqueFd its(ends[1]);
  const auto words = shell_words("echo said >&3; test ! -e /proc/self/fd/4 && kill -PIPE $$");
  const auto before = ::signal(SIGPIPE, SIG_IGN);
  const auto pid = start_child(
      {.words = words, .descriptors = {kNothing, its.get(), kNothing, its.get()}, .apart = true});
  ::signal(SIGPIPE, before);
  its.reset();
  EXPECT_EQ(status_of(pid), 128 + SIGPIPE);
  char text[16] = {};
  EXPECT_EQ(::read(ours.get(), text, sizeof text), 5);
  EXPECT_STREQ(text, "said\n");
}

TEST(StartChild, WhatStandsOnTheStackIsStillThereAfterIt) {
  std::string before = "not touched";
  EXPECT_EQ(status_of(start_child({.words = shell_words(":"),
                                   .ready = []() -> bool {
                                     char much[4096];
                                     for (char& one : much) {
                                       one = 'x';
                                     }
                                     ::_exit(much[0] == 'x' ? 5 : 0);
                                   }})),
            5);
  EXPECT_EQ(before, "not touched");
}

TEST(StartChild, ADirectoryThatIsNoGroupIsRefused) {
  const UniqueFd root(::open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  EXPECT_FALSE(start_child({.words = shell_words(":"), .group = root.get()}));
}

}  // namespace
}  // namespace dexlock::start_child_test
