// What a process has one of, beside threads and forked children.
#include "os/of_this_process.hpp"

#include <gtest/gtest.h>
#include <sys/wait.h>

#include <atomic>
#include <mutex>
#include <thread>

#include "dexlock/lease.hpp"
#include "os/own_helpers.hpp"
#include "store_place.hpp"

namespace dexlock::of_this_process_test {
namespace {

constexpr unsigned kHangs = 60;  // seconds; then SIGALRM ends a child

bool ends_well(pid_t child) {
  int status = -1;
  return ::waitpid(child, &status, 0) == child && status == 0;
}

TEST(OfThisProcess, IsMadeOnce) {
  struct Counted {
    std::atomic<int> count = 0;
  };
  ++of_this_process<Counted>().count;
  std::thread([] { ++of_this_process<Counted>().count; }).join();
  EXPECT_EQ(of_this_process<Counted>().count, 2);
}

TEST(OfThisProcess, OfAForkedChildIsNotLockedByAThreadOfTheParent) {
  pid_t child = -1;
  OwnHelpers::instance().add_started([&] {
    child = ::fork();
    if (child == 0) {
      ::alarm(kHangs);
      ::_exit(OwnHelpers::instance().all().empty() ? 0 : 1);
    }
    return child;
  });
  EXPECT_TRUE(ends_well(child));
  OwnHelpers::instance().remove(child);
}

TEST(OfThisProcess, LetsAForkedChildTakeALockWhateverTheParentIsDoing) {
  constexpr int kChildren = 40;
  const StorePlace place;
  std::atomic<bool> enough = false;
  std::thread busy([&] {
    while (!enough) {
      static_cast<void>(Lease::try_acquire({.name = "parent"}));
    }
  });
  for (int i = 0; i < kChildren; ++i) {
    const pid_t child = ::fork();
    if (child == 0) {
      ::alarm(kHangs);
      const bool taken = Lease::acquire({.name = "child"}).has_value();
      ::_exit(taken ? 0 : 1);
    }
    ASSERT_TRUE(ends_well(child)) << i;
  }
  enough = true;
  busy.join();
}

}  // namespace
}  // namespace dexlock::of_this_process_test
