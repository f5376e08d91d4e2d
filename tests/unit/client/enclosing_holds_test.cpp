#include "client/api/enclosing_holds.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <thread>

#include "dexlock/lease.hpp"
#include "store_place.hpp"

namespace dexlock::enclosing_holds_test {
namespace {

using std::chrono::seconds;
using Tokens = std::vector<std::uint64_t>;

TEST(EnclosingHolds, SkipsMalformedWords) {
  EXPECT_EQ(parse_named_tokens("a=5  7 b= c=x d=-1 e=99999999999999999999 a=6"),
            (NamedTokens{{"a", 5}, {"a", 6}}));
}

TEST(EnclosingHolds, BelongToOneThreadUntilAnyThreadEndsThem) {
  auto holds = std::make_unique<ThreadHolds>(NamedTokens{{"nest-a", 5}, {"nest-b", 6}});
  EXPECT_EQ(enclosing_holds("nest-a"), Tokens{5});
  std::thread([&] {
    EXPECT_EQ(enclosing_holds("nest-a"), Tokens{});
    holds.reset();
  }).join();
  EXPECT_EQ(enclosing_holds("nest-a"), Tokens{});
}

TEST(EnclosingHolds, LetAThreadPassTheWriterButNotAnotherThread) {
  const StorePlace place;
  const auto reader = [](seconds wait) {
    return LeaseOptions{.name = "job", .sharing = {Sharing::Mode::shared}, .wait = wait};
  };
  std::promise<void> queued;
  std::atomic<int> reports = 0;
  std::future<bool> writer;  // Its destructor must wait after the outer lease has been released.
  {
    const auto outer = Lease::acquire_all(reader(seconds(60)), {"other"});
    ASSERT_TRUE(outer) << outer.error().text;
    // The writer posts its ticket together with its first report.
    const auto on_wait = [&](const Waiting&) {
      if (++reports == 2) {
        queued.set_value();
      }
    };
    writer = std::async(std::launch::async, [on_wait] {
      return Lease::acquire({.name = "job", .timeout = seconds(600), .on_wait = on_wait})
          .has_value();
    });
    queued.get_future().wait();
    EXPECT_TRUE(Lease::acquire(reader(seconds(60))));
    std::thread([&] { EXPECT_FALSE(Lease::acquire(reader(seconds(1)))); }).join();
  }
  EXPECT_TRUE(writer.get());
}

}  // namespace
}  // namespace dexlock::enclosing_holds_test
