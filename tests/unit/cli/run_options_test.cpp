#include "cli/run/run_options.hpp"

#include <gtest/gtest.h>

#include <tuple>

namespace dexlock::run_options_test {
namespace {

RunOptions options_of(const std::vector<std::string>& words) {
  RunOptions options;
  EXPECT_EQ(read_run_options(words, options), std::nullopt);
  return options;
}

auto all_of(const RunOptions& options) {
  const LeaseOptions& lease = options.lease;
  const RunHooks& hooks = options.hooks;
  return std::tuple(lease.name, lease.timeout, lease.stop_timeout, lease.sharing.mode, lease.fifo,
                    lease.fences, lease.command, lease.wait, lease.try_once, options.also,
                    options.any, options.signal, options.not_acquired, options.max_run,
                    options.min_hold, options.watchdog, options.cgroup, options.explain,
                    options.verbose,
                    std::vector<std::string>(options.command.begin(), options.command.end()),
                    std::vector{hooks.before, hooks.on_acquire, hooks.fence_previous,
                                hooks.on_degraded, hooks.on_lost},
                    hooks.limit);
}

TEST(RunOptions, ANameAloneMeansTheSameAsWithADefaultBesideIt) {
  const std::vector<std::string> alone{"job", "--", "make", "-v", "--"};
  const std::vector<std::string> with_default{"--timeout", "30", "job", "--", "make", "-v", "--"};
  EXPECT_EQ(all_of(options_of(alone)), all_of(options_of(with_default)));
}

TEST(RunOptions, WithoutDashesAllBehindTheNameIsTheCommand) {
  const std::vector<std::string> words{"--fifo", "job", "make", "-v", "[a,b]", "[]", ""};
  const RunOptions options = options_of(words);
  ASSERT_EQ(options.command.size(), 5U);
  EXPECT_EQ(options.command.data(), &words[2]);
}

}  // namespace
}  // namespace dexlock::run_options_test
