#include <gtest/gtest.h>

#include <chrono>

#include "client/ops/gateway_call.hpp"
#include "sim/cas/simulated_cas_store.hpp"
#include "tests/sim/scripted.hpp"

namespace dexlock::sim::gateway_test {
namespace {

using namespace std::chrono_literals;
using Call = GatewayCall::Kind;
using Said = GatewayReply::Kind;

class Gateways : public Scripted {
 protected:
  // Makes a call for `client`, which remembers the hold and the token of the reply.
  Said call(Host& gateway, GatewayCall& client, Call kind) {
    client.kind = kind;
    client.hold.generation += kind == Call::transfer ? 1 : 0;
    Process& process = start_process(gateway);
    Remarks remarks;
    DrivenEngine engine(process, gateway.context(), Process::call_options());
    const auto result = run_gateway_call(engine, client, remarks);
    process.exit();
    EXPECT_TRUE(result) << result.error().text;
    const GatewayReply reply = result.value();
    client.hold.id = reply.hold;
    client.token = reply.token;
    return reply.kind;
  }

  bool rival_wins_within(Nanoseconds span) {
    for (const auto end = sim.now() + span; sim.now() < end; advance(1s)) {
      if (call(second, rival, Call::acquire) == Said::held) {
        return true;
      }
    }
    return false;
  }

  std::vector<Server*> servers = start_group(3);
  Host& first = add_host(servers);
  Host& second = add_host(servers);
  GatewayCall holder{.name = "a", .timeout = 30s, .stop_timeout = 10s, .step = 1s, .limit = 5s};
  GatewayCall rival = holder;
};

TEST_F(Gateways, AHolderSurvivesItsGateway) {
  ASSERT_EQ(call(first, holder, Call::restart), Said::held);
  const FencingToken before = holder.token;
  first.suspend();
  EXPECT_FALSE(rival_wins_within(25s));
  ASSERT_EQ(call(second, holder, Call::transfer), Said::held);
  EXPECT_GT(holder.token, before);
  EXPECT_FALSE(rival_wins_within(25s));
  ASSERT_EQ(call(second, holder, Call::renew), Said::held);
  EXPECT_FALSE(rival_wins_within(39s));
  ASSERT_EQ(call(second, holder, Call::release), Said::done);
  EXPECT_TRUE(rival_wins_within(1s));
}

TEST_F(Gateways, ATransferKeepsTheTermsAndNeverTakesAFreeLock) {
  ASSERT_EQ(call(first, holder, Call::restart), Said::held);
  ASSERT_EQ(call(second, holder, Call::transfer), Said::held);
  EXPECT_FALSE(rival_wins_within(39s));
  ASSERT_TRUE(rival_wins_within(5s));
  ASSERT_EQ(call(second, rival, Call::release), Said::done);
  EXPECT_EQ(call(first, holder, Call::transfer), Said::lost);
}

TEST_F(Gateways, ARenewalAndATransferRaiseTheTimes) {
  ASSERT_EQ(call(first, holder, Call::restart), Said::held);
  const FencingToken before = holder.token;
  holder.timeout = 60s;
  ASSERT_EQ(call(first, holder, Call::renew), Said::held);
  EXPECT_EQ(holder.token, before);
  EXPECT_FALSE(rival_wins_within(55s));
  holder.timeout = 10s;
  holder.stop_timeout = 40s;
  ASSERT_EQ(call(second, holder, Call::transfer), Said::held);
  EXPECT_FALSE(rival_wins_within(99s));
  EXPECT_TRUE(rival_wins_within(5s));
}

class GatewaysOfADatabase : public Gateways {
 protected:
  void SetUp() override { route_cas_links(sim, database); }

  CasServer database{sim};
  Host& gateway = sim.add_host({"postgresql://app@db/app?max_timeout=1h"});
};

TEST_F(GatewaysOfADatabase, ATransferWaitsForASlowWrite) {
  ASSERT_EQ(call(gateway, holder, Call::restart), Said::held);
  database.write_delay = 3900ms;  // A call to the database may take four seconds.
  EXPECT_EQ(call(gateway, holder, Call::transfer), Said::held);
}

TEST_F(GatewaysOfADatabase, AHoldContinuesIfItsLongerTimesAreRefused) {
  ASSERT_EQ(call(gateway, holder, Call::restart), Said::held);
  holder.timeout = 2h;
  EXPECT_EQ(call(gateway, holder, Call::renew), Said::unraised);
  holder.timeout = 30s;
  EXPECT_EQ(call(gateway, holder, Call::renew), Said::held);
}

std::string attempt(char number) { return std::string(23, 'a') + number; }

TEST_F(Gateways, AClientTakesTheLockFromItsOwnUnansweredAttempt) {
  GatewayCall unanswered = holder;
  unanswered.new_hold = attempt('1');
  ASSERT_EQ(call(first, unanswered, Call::restart), Said::held);
  holder.abandoned = attempt('2');
  holder.new_hold = attempt('3');
  ASSERT_EQ(call(second, holder, Call::restart), Said::held);
  EXPECT_EQ(holder.hold.id, attempt('3'));
  EXPECT_FALSE(rival_wins_within(5s));
}

TEST_F(Gateways, AReleaseEndsAnEarlierAttemptThatWasGrantedLate) {
  ASSERT_EQ(call(first, rival, Call::restart), Said::held);
  GatewayCall late = holder;
  late.new_hold = holder.abandoned = attempt('1');
  holder.new_hold = attempt('2');
  ASSERT_EQ(call(second, holder, Call::restart), Said::busy);
  ASSERT_EQ(call(first, rival, Call::release), Said::done);
  ASSERT_EQ(call(first, late, Call::restart), Said::held);
  ASSERT_EQ(call(second, holder, Call::release), Said::done);
  EXPECT_TRUE(rival_wins_within(1s));
}

TEST_F(Gateways, ALateCallReleasesNeitherALaterAttemptNorAnotherSeries) {
  GatewayCall late = holder;
  holder.new_hold = attempt('3');
  ASSERT_EQ(call(first, holder, Call::restart), Said::held);
  for (const std::string& abandoned : {attempt('1'), std::string(24, 'f')}) {
    for (const Call kind : {Call::restart, Call::release}) {
      late.hold.id = late.abandoned = abandoned;
      late.new_hold = attempt('2');
      EXPECT_NE(call(second, late, kind), Said::held);
    }
  }
  EXPECT_EQ(call(first, holder, Call::renew), Said::held);
}

TEST_F(Gateways, ALateReleaseDoesNotEndTheNextHold) {
  ASSERT_EQ(call(first, holder, Call::restart), Said::held);
  GatewayCall late = holder;
  ASSERT_EQ(call(first, holder, Call::restart), Said::held);
  ASSERT_EQ(call(first, late, Call::release), Said::done);
  EXPECT_FALSE(rival_wins_within(5s));
}

}  // namespace
}  // namespace dexlock::sim::gateway_test
