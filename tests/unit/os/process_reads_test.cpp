// Searches for processes while this process cannot open files.
#include "os/platform/process_reads.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <thread>
#include <vector>

#include "os/platform/spare_descriptors.hpp"
#include "os/process/process_handle.hpp"
#include "os/process/unit_processes.hpp"

#ifdef __linux__  // The other systems read their process table without descriptors.

namespace dexlock::process_reads_test {
namespace {

class NoFreeDescriptors {
 public:
  NoFreeDescriptors() {
    ::getrlimit(RLIMIT_NOFILE, &before_);
    const UniqueFd lowest_free(::open("/dev/null", O_RDONLY | O_CLOEXEC));
    const rlimit low{static_cast<rlim_t>(lowest_free.get()), before_.rlim_max};
    ::setrlimit(RLIMIT_NOFILE, &low);
  }
  ~NoFreeDescriptors() { ::setrlimit(RLIMIT_NOFILE, &before_); }
  NoFreeDescriptors(const NoFreeDescriptors&) = delete;
  NoFreeDescriptors& operator=(const NoFreeDescriptors&) = delete;

 private:
  rlimit before_{};
};

template <class Read>
bool fails_without_descriptors(const Read& read) {
  const NoFreeDescriptors exhausted;
  const ReadFailures failures;
  static_cast<void>(read());
  return failures.any();
}

TEST(ProcessReads, AProcessThatDoesNotExistIsNotAFailure) {
  const ReadFailures failures;
  EXPECT_FALSE(read_process_stat(0));
  EXPECT_FALSE(all_processes().empty());
  EXPECT_FALSE(failures.any());
}

TEST(ProcessReads, EveryKindOfReadRecordsItsFailure) {
  EXPECT_TRUE(fails_without_descriptors(all_processes));
  EXPECT_TRUE(fails_without_descriptors([] { return read_process_stat(::getpid()); }));
  EXPECT_TRUE(fails_without_descriptors([] { return children_of(::getpid()); }));
  EXPECT_TRUE(fails_without_descriptors([] { return read_environment(::getpid()); }));
  EXPECT_EQ(ReadFailures::reason(), std::generic_category().message(EMFILE));
}

TEST(ProcessReads, AProcessThatCannotBeReadHasNotEnded) {
  std::vector<bool> has_ended_by_check;
  {
    const NoFreeDescriptors exhausted;
    has_ended_by_check = {ProcessHandle(::getpid()).exits_within({}),
                          has_ended({.pid = ::getpid(), .state = 'Z'}),
                          !kill_units({"dex-lock-test-absent.service"})};
  }
  EXPECT_EQ(has_ended_by_check, std::vector<bool>(3, false));
}

TEST(ProcessReads, OneSpareDescriptorServesAnyNumberOfSearches) {
  // The reserve belongs to a thread, so it does not affect the other tests.
  std::thread([] {
    ASSERT_TRUE(reserve_descriptors(1));
    EXPECT_FALSE(fails_without_descriptors([] {
      return all_processes().size() + all_processes().size() + read_environment(::getpid()).size();
    }));
  }).join();
}

}  // namespace
}  // namespace dexlock::process_reads_test

#endif
