#include "os/random_pool.hpp"

#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdint>
#include <set>

namespace dexlock::random_pool_test {
namespace {

std::uint64_t number_from(RandomPool& pool) {
  std::uint64_t number = 0;
  pool.draw(std::as_writable_bytes(std::span(&number, 1)));
  return number;
}

void expect_fork_is_detected(pid_t (*fork)()) {
  RandomPool pool;
  std::array<int, 2> pipe{};
  ASSERT_EQ(::pipe(pipe.data()), 0);
  number_from(pool);
  const pid_t child = fork();
  ASSERT_GE(child, 0);
  const std::uint64_t own = number_from(pool);
  if (child == 0) {
    ::_exit(::write(pipe[1], &own, sizeof own) > 0 && own_pid() == ::getpid() ? 0 : 1);
  }
  ::close(pipe[1]);
  std::uint64_t other = own;
  EXPECT_GT(::read(pipe[0], &other, sizeof other), 0);
  ::close(pipe[0]);
  int status = -1;
  ::waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
  EXPECT_NE(own, other);
  EXPECT_EQ(own_pid(), ::getpid());
}

TEST(RandomPool, NeverRepeatsItsBytes) {
  RandomPool pool;
  std::set<std::uint64_t> drawn;
  for (int count = 0; count < 1000; ++count) {
    ASSERT_TRUE(drawn.insert(number_from(pool)).second);
  }
}

TEST(RandomPool, GivesAChildOtherBytes) { expect_fork_is_detected(::fork); }

#if defined(__linux__) && defined(SYS_fork)
TEST(RandomPool, DetectsAForkThatBypassesTheCLibrary) {
  expect_fork_is_detected([] { return static_cast<pid_t>(::syscall(SYS_fork)); });
}
#endif

}  // namespace
}  // namespace dexlock::random_pool_test
