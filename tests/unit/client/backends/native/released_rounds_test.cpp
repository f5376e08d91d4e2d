#include "client/backends/native/released_rounds.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <optional>

namespace dexlock::released_rounds_test {
namespace {

using ::testing::HasSubstr;

// This answers prepares as version 0.5.0 does.
class ReleasedRoundsTest : public ::testing::Test {
 protected:
  Reply prepare(std::uint64_t round) {
    const Prepare request{.ballot = {1, round, {5, 5}, 0}};
    EXPECT_TRUE(rounds_.may_be_refused(request));
    std::optional<Reply> result;
    rounds_.request({}, "job", request, [&result](Reply&& reply) {
      EXPECT_FALSE(result) << "There is a second reply.";
      result = std::move(reply);
    });
    for (; !sent_.empty(); sent_.pop_front(), ++requests_) {
      sent_.front().second(answer(sent_.front().first));
    }
    return result.value();
  }

  Reply answer(const Ballot& ballot) {
    if (ballot.round > 2'147'483'647) {
      return Fault{FaultKind::refused, "s1: ballot '" + ballot_text(ballot) + "' is invalid"};
    }
    if (ballot.round > promised_.round + 65'536) {
      return Answer{Verdict::far, {.promised = promised_}};
    }
    if (is_full_) {
      return Fault{FaultKind::full, "s1: its disk is full"};
    }
    promised_ = ballot;
    return Answer{Verdict::promise, {.promised = promised_}};
  }

  Ballot promised_;
  bool is_full_ = false;
  std::size_t requests_ = 0;
  std::deque<std::pair<Ballot, Link::ReplyHandler>> sent_;
  ReleasedRounds rounds_{
      [this](const Where&, const std::string&, const Request& request, Link::ReplyHandler handler) {
        sent_.emplace_back(std::get<Prepare>(request).ballot, std::move(handler));
      },
      "s1", kReleasedRoundStep};
};

TEST_F(ReleasedRoundsTest, AServerCatchesUpOverAnyDistance) {
  for (const std::uint64_t round : {65'537ULL, 3 * 65'536ULL + 1, 2'147'483'647ULL}) {
    EXPECT_EQ(std::get<Answer>(prepare(round)).verdict, Verdict::promise);
    EXPECT_EQ(promised_, (Ballot{1, round, {5, 5}, 0}));
  }
}

TEST_F(ReleasedRoundsTest, AServerThatIsUpToDateGetsOneRequest) {
  promised_.round = 1'000'000;
  EXPECT_EQ(std::get<Answer>(prepare(1'000'001)).verdict, Verdict::promise);
  EXPECT_EQ(requests_, 1U);
}

TEST_F(ReleasedRoundsTest, AFailedStepEndsTheRequestWithItsCause) {
  is_full_ = true;
  EXPECT_EQ(std::get<Fault>(prepare(100'000'000)).kind, FaultKind::full);
  EXPECT_LT(requests_, 100U);
}

TEST_F(ReleasedRoundsTest, ARoundThatTheServerCannotStoreIsExplained) {
  EXPECT_THAT(std::get<Fault>(prepare(2'147'483'648)).text,
              HasSubstr("s1: this lock has used up the 2^31 round numbers"));
}

}  // namespace
}  // namespace dexlock::released_rounds_test
