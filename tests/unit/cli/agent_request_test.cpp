#include "cli/agent/agent_request.hpp"

#include <gtest/gtest.h>

namespace dexlock::agent_request_test {
namespace {

using std::chrono::milliseconds;

template <class Request>
Request read(std::string_view line) {
  const auto request = parse_agent_request(line);
  EXPECT_TRUE(request.has_value()) << (request ? "" : request.error().why);
  return request ? std::get<Request>(request->what) : Request{};
}

std::string why_not(std::string_view line) {
  const auto request = parse_agent_request(line);
  return request ? "" : request.error().why;
}

TEST(AgentRequest, HasTheLibrarysDefaultsForWhatIsLeftOut) {
  const auto asked = read<AcquireRequest>(R"({"id":1,"do":"acquire","name":"x","wait_ms":null})");
  const LeaseOptions usual;
  EXPECT_EQ(asked.lease.name, "x");
  EXPECT_EQ(asked.lease.timeout, usual.timeout);
  EXPECT_EQ(asked.lease.stop_timeout, usual.stop_timeout);
  EXPECT_EQ(asked.lease.sharing, usual.sharing);
  EXPECT_FALSE(asked.lease.wait || asked.lease.try_once || asked.lease.fifo || asked.lease.fences);
}

TEST(AgentRequest, WithNoTimeToWaitTriesOnce) {
  const auto asked = read<AcquireRequest>(R"({"id":1,"do":"acquire","name":"x","wait_ms":0})");
  EXPECT_TRUE(asked.lease.try_once);
  EXPECT_FALSE(asked.lease.wait);
}

TEST(AgentRequest, ForAnyOfSeveralCountsItsNameAmongThem) {
  EXPECT_EQ(read<AcquireRequest>(R"({"id":1,"do":"acquire","name":"a","any":["b"]})").any,
            (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(read<AcquireRequest>(R"({"id":1,"do":"acquire","any":["b"]})").any,
            std::vector<std::string>{"b"});
}

TEST(AgentRequest, SharesAsItSays) {
  EXPECT_EQ(
      read<AcquireRequest>(R"({"id":1,"do":"acquire","name":"x","shared":true})").lease.sharing,
      (Sharing{.mode = Sharing::Mode::shared}));
  EXPECT_EQ(read<AcquireRequest>(R"({"id":1,"do":"acquire","name":"x","of":4})").lease.sharing,
            (Sharing{.mode = Sharing::Mode::permits, .permits = 1, .of = 4}));
  EXPECT_EQ(why_not(R"({"id":1,"do":"acquire","name":"x","permits":4})"),
            "permits requires \"of\", the total number of permits");
}

TEST(AgentRequest, ReservesTheFirstAlternativeIfThereIsNoName) {
  const auto asked =
      read<ReserveLockRequest>(R"({"id":1,"do":"reserve","any":["a","b"],"key":"k","wait_ms":0})");
  EXPECT_EQ(asked.options.name, "a");
  EXPECT_EQ(asked.options.any, std::vector<std::string>{"b"});
  EXPECT_TRUE(asked.options.try_once);
  EXPECT_EQ(why_not(R"({"id":1,"do":"reserve","key":"k"})"), "name is missing");
}

TEST(AgentRequest, RefusesOptionsThatWouldOtherwiseBeIgnored) {
  EXPECT_EQ(why_not(R"({"id":1,"do":"unreserve","name":"x","key":"k","force":true})"),
            "force cannot be combined with key");
  EXPECT_EQ(why_not(R"({"id":1,"do":"acquire_extended","any":["x"],"latest":true})"),
            "latest cannot be combined with also or any");
  EXPECT_EQ(why_not(R"({"id":1,"do":"release","lock":1,"exit_status":256})"),
            "exit_status must be a whole number from 0 to 255");
}

TEST(AgentRequest, KeepsTheIdOfOneThatIsWrong) {
  const auto request = parse_agent_request(R"({"id":7,"do":"release","lock":"1"})");
  ASSERT_FALSE(request.has_value());
  EXPECT_EQ(request.error().id, 7U);
  EXPECT_EQ(request.error().why, "lock must be a whole number from 0 to 9007199254740992");
}

}  // namespace
}  // namespace dexlock::agent_request_test
