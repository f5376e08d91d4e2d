// The release that a dead client can send no more, on a real store and for a process that was
// killed.
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/engine/engine_handle.hpp"
#include "client/host/process_proof.hpp"
#include "client/ops/lock_editor.hpp"
#include "client/ops/read_record.hpp"
#include "client/runtime/system_runtime.hpp"
#include "dexlock/lease.hpp"
#include "store_place.hpp"

namespace dexlock::release_dead_test {
namespace {

using std::chrono::seconds;

constexpr seconds kPatience{60};

struct ReleaseDeadTest : ::testing::Test {
  StorePlace place;

  // A process that holds the lock for an hour and is killed.
  static ProcessMark dead_holder() {
    int ready[2] = {-1, -1};
    EXPECT_EQ(::pipe(ready), 0);
    const pid_t child = ::fork();
    if (child == 0) {
      const auto lease = Lease::acquire({.name = "job", .timeout = seconds(3600)});
      const char said = lease ? '+' : '-';
      ::_exit(::write(ready[1], &said, 1) == 1 && ::pause() == 0 ? 0 : 1);
    }
    ::close(ready[1]);
    char said = 0;
    EXPECT_EQ(::read(ready[0], &said, 1), 1);
    EXPECT_EQ(said, '+');
    ::close(ready[0]);
    ProcessMark mark = own_mark().value_or(ProcessMark{});
    mark.pid = child;
    mark.start = read_process_stat(child)->start;
    EXPECT_FALSE(is_proven_gone(mark));
    ::kill(child, SIGKILL);
    ::waitpid(child, nullptr, 0);
    return mark;
  }

  // What a majority has after the release of `token` for whoever holds it.
  static Record after_release(FencingToken token) {
    const auto context = ClientContext::load();
    EXPECT_TRUE(context);
    SystemRuntime runtime;
    DrivenEngine driven(runtime, *context, {.may_block = true});
    const auto read = [&] {
      return driven
          .run<Record>([](Engine& engine, auto done) {
            return start_read(engine, "job", kPatience, std::move(done));
          })
          .value();
    };
    const ClientId holder = read().holders.at(0).client;
    const auto outcome = driven.run<AmendOutcome>([&](Engine& engine, auto done) {
      return start_amend(engine, "job", ReleaseDead{holder, token}, std::move(done));
    });
    EXPECT_TRUE(outcome && std::holds_alternative<Amended>(*outcome));
    return read();
  }
};

TEST_F(ReleaseDeadTest, FreesTheLockOfAProcessThatIsProvenGone) {
  const ProcessMark holder = dead_holder();
  ASSERT_FALSE(Lease::try_acquire({.name = "job"}));
  ASSERT_TRUE(is_proven_gone(holder));
  EXPECT_EQ(after_release(FencingToken{2}).holders.size(), 1U) << "not that token";
  const Record record = after_release(FencingToken{1});
  EXPECT_TRUE(record.is_free());
  EXPECT_EQ(record.last->how, EndKind::expired);
  const auto lease = Lease::try_acquire({.name = "job"});
  ASSERT_TRUE(lease) << lease.error().text;
  EXPECT_EQ((*lease)->token(), 2U);
}

}  // namespace
}  // namespace dexlock::release_dead_test
