// The parts of a server's health check that need no running server.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <chrono>

#include "net/certificate_expiry.hpp"
#include "protocol/wire/self_report.hpp"
#include "server/server_status.hpp"

namespace dexlock::health_test {
namespace {

TEST(CertificateExpiry, WarnsFourWeeksAheadAndFailsAfterwards) {
  using std::chrono::days;
  const std::chrono::sys_days today{std::chrono::year(2030) / 1 / 1};
  const auto judged = [&](int from, int own, int authority) {
    return judge_certificates(
        TlsSide::server, {today + days(from), today + days(own), today + days(authority)}, today);
  };
  EXPECT_EQ(judged(-1, 28, 2'000'000).text, "");
  EXPECT_EQ(judged(-1, 2'000'000, 2'000'000).text, "");
  EXPECT_THAT(judged(-1, 27, 99).text,
              ::testing::HasSubstr("(--tls-certificate) expires on 2030-01-28 00:00 UTC"));
  EXPECT_THAT(judged(-1, 99, 27).text, ::testing::HasSubstr("(--tls-authority) expires"));
  EXPECT_FALSE(judged(-1, 1, 1).unusable);
  EXPECT_TRUE(judged(-9, -1, 99).unusable);
  EXPECT_TRUE(judged(-9, 99, -1).unusable);
  EXPECT_TRUE(judged(1, 99, 99).unusable);
}

TEST(SelfReport, SurvivesTheWireAndIsAbsentOnReleasedServers) {
  for (const SelfReport& report : {SelfReport{}, SelfReport{"a b=c\n", "soon"}}) {
    ServerFacts facts{.free_bytes = 1};
    EXPECT_EQ(self_report_of(facts), std::nullopt);
    add_self_report(facts, report);
    EXPECT_EQ(self_report_of(parse_facts(facts_text(facts)).value()), report);
  }
}

TEST(Liveness, FailsOnlyWhileTheEventLoopDoesNotAnswer) {
  boost::asio::io_context loop;
  StatusBoard board;
  StatusPages status(
      loop, board, [](const StoreJob&) {}, std::chrono::milliseconds(1));
  const auto live = [&] {
    unsigned code = 0;
    status.pages().at("/live").on_get({}, [&](const HttpReply& reply) { code = reply.status; });
    return code;
  };
  EXPECT_EQ(live(), 200U);
  loop.run_for(std::chrono::milliseconds(2));
  EXPECT_EQ(live(), 503U);
  status.on_probed("no vote");
  EXPECT_EQ(live(), 200U);
}

}  // namespace
}  // namespace dexlock::health_test
