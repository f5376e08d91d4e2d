// One call of a command, on servers that are not there.
#include <gtest/gtest.h>

#include "client/ops/lock_operation.hpp"
#include "scratch_directory.hpp"

namespace dexlock {
namespace {

TEST(OneShotCall, TellsNothingMoreOnceItIsOver) {
  const ScratchDirectory scratch;
  const auto list =
      scratch.write("conf/lock_servers", "unix:" + (scratch.path() / "none").native() + "\n");
  ::setenv("DEXLOCK_CONF", list.parent_path().c_str(), 1);
  ::setenv("DEXLOCK_STATE", (scratch.path() / "state").c_str(), 1);
  const auto context = ClientContext::load();
  ASSERT_TRUE(context) << context.error().text;
  bool told = false;
  {
    OneShotCall call(*context, "job", KeeperUse{.program = "/none", .version = "test"});
    call.cluster().request(std::make_shared<Cluster::Asker>("job", [&](auto&&...) { told = true; }),
                           {.request = Read{}});
    const bool finished = call.run(
        std::chrono::minutes(1),
        {.on_ready = [] {}, .on_event = [](const Event&) {}, .on_change = [&] { call.finish(); }});
    EXPECT_TRUE(finished);
    EXPECT_FALSE(told) << "that it is down is told first";
  }
  EXPECT_FALSE(told);
  ::unsetenv("DEXLOCK_CONF");
  ::unsetenv("DEXLOCK_STATE");
}

}  // namespace
}  // namespace dexlock
