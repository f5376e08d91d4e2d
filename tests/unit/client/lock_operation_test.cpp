// The steps of an operation, on a server that is not there.
#include "client/ops/lock_operation.hpp"

#include <gtest/gtest.h>

#include <fstream>

#include "client/api/call_engine.hpp"
#include "store_place.hpp"

namespace dexlock::lock_operation_test {
namespace {

// Ends when it finds that the server is down.
class WaitForFailure final : public LockOperation {
 public:
  WaitForFailure(Engine& on, Completion<bool> done)
      : LockOperation(on, "job"), done_(std::move(done)) {}

  void start() {
    const auto check = [this] {
      if (cluster().view(0, name()).down) {
        end_step();
      }
    };
    run_step({.limit = std::chrono::minutes(1), .on_change = check},
             [this](bool ended) { complete(done_, ended); });
  }

 private:
  Completion<bool> done_;
};

struct LockOperationTest : ::testing::Test {
  LockOperationTest() {
    const std::filesystem::path conf = std::getenv("DEXLOCK_CONF");
    std::ofstream(conf / "lock_servers") << "unix:" << (conf / "none").native() << '\n';
    call.emplace(ClientContext::load().value(), "job",
                 CallEngine::Options{.keeper = KeeperUse{.program = "/none", .version = "test"}});
  }

  bool wait_for_failure() {
    return call
        ->run<bool>([](Engine& engine, auto done) {
          return start_operation<WaitForFailure>(engine, std::move(done));
        })
        .value();
  }

  StorePlace place;
  std::optional<CallEngine> call;
};

TEST_F(LockOperationTest, NoReplyIsDeliveredAfterTheCallIsOver) {
  ASSERT_TRUE(wait_for_failure());
  bool has_reply = false;
  call->engine().cluster().request(
      std::make_shared<Requester>("job", [&](auto&&...) { has_reply = true; }),
      {.request = Read{}});
  call.reset();
  EXPECT_FALSE(has_reply);
}

TEST_F(LockOperationTest, AnOperationThatIsDestroyedNeverCompletes) {
  start_operation<WaitForFailure>(call->engine(), [](const Result<bool>&) {
    ADD_FAILURE() << "it was cancelled";
  }).reset();
  EXPECT_TRUE(wait_for_failure());
}

}  // namespace
}  // namespace dexlock::lock_operation_test
