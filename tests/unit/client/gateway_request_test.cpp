#include "client/api/gateway_request.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <string>

namespace dexlock::gateway_request_test {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kRenewal =
    "dex-lock-gateway-1\ncall renew\nlimit 4\nname db\ntimeout 30\nstop_timeout 5\nstep 2\n"
    "group \nhold 0123456789abcdef01234567\ngeneration 3\ntoken 9\ngateways 2\nuser root\n"
    "host esx\npid 7\ncommand sh\nlock_servers a b\nlock_servers c\nfuture field\nend\n";

// Replaces the line that has the same key as `line`.
std::string renewal_with(const std::string& line) {
  std::string text(kRenewal);
  const auto at = text.find('\n' + line.substr(0, line.find(' ') + 1)) + 1;
  return text.replace(at, text.find('\n', at) - at, line);
}

TEST(GatewayRequestText, ReadsARenewalAndIgnoresUnknownFields) {
  const GatewayRequest request = parse_gateway_request(kRenewal).value();
  EXPECT_EQ(request.call.kind, GatewayCall::Kind::renew);
  EXPECT_EQ(request.call.timeout, 30s);
  EXPECT_EQ(request.call.stop_timeout, 5s);
  EXPECT_LT(request.call.limit, 4s);
  EXPECT_EQ(request.call.hold.client(), ClientId{"0123456789abcdef01234567g3"});
  EXPECT_EQ(request.call.token.value, 9U);
  EXPECT_TRUE(request.call.who.starts_with("root@esx"));
  EXPECT_EQ(request.lock_servers, "a b\nc");
  EXPECT_TRUE(request.has_other_gateways);
}

TEST(GatewayRequestText, RefusesEveryTruncatedRequest) {
  for (std::size_t size = 0; size < kRenewal.size(); ++size) {
    EXPECT_FALSE(parse_gateway_request(kRenewal.substr(0, size))) << size;
  }
}

TEST(GatewayRequestText, RefusesInvalidValues) {
  ASSERT_TRUE(parse_gateway_request(renewal_with("call transfer")));
  for (const char* line : {"call run", "call acquire", "name ", "timeout 0", "timeout 86401",
                           "timeout 5s", "timeout 5\ntimeout 6", "stop_timeout -1", "hold ",
                           "hold abc", "hold ../3456789abcdef01234567", "generation 10000000",
                           "token 0", "token 18446744073709551616", "gateways 0"}) {
    EXPECT_FALSE(parse_gateway_request(renewal_with(line))) << line;
  }
}

TEST(GatewayRequestText, ChecksTheOptionalFields) {
  const auto with = [](const std::string& line) {
    return parse_gateway_request(renewal_with("call renew\n" + line));
  };
  EXPECT_EQ(with("delay 1500").value().call.delay, 1500ms);
  EXPECT_EQ(with("abandoned " + std::string(24, '7')).value().call.abandoned, std::string(24, '7'));
  for (const char* line : {"delay -1", "abandoned 7", "new_hold ../3456789abcdef01234567"}) {
    EXPECT_FALSE(with(line)) << line;
  }
}

TEST(GatewayRequestText, AHolderCannotForgeALineOfTheReply) {
  const std::string text = gateway_reply_text({.holder = "a\nb c", .holder_token = 4});
  EXPECT_TRUE(text.starts_with("\ndex-lock-holder 4 0 a%0")) << text;
  EXPECT_EQ(std::ranges::count(text, '\n'), 3);
}

TEST(GatewayRequestText, AReplyRoundsTheLeaseDown) {
  EXPECT_EQ(
      gateway_reply_text({GatewayReply::Kind::held, "group", "hold", FencingToken{9}, 5999ms}),
      "\ndex-lock-gateway-1 held group hold 9 5 end\n");
}

}  // namespace
}  // namespace dexlock::gateway_request_test
