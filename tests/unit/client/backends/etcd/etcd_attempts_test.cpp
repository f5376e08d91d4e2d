// The etcd link with slow, silent and refusing endpoints, in virtual time.
#include <array>
#include <list>

#include "unit/etcd_link_place.hpp"

namespace dexlock::testing::etcd_attempts_test {
namespace {

using namespace std::chrono_literals;

class EtcdAttempts : public EtcdLinkTest {
 protected:
  EtcdAttempts() {
    etcd_.carry = [this](std::size_t endpoint, bool writes, std::function<void()> deliver) {
      replies_.emplace_back(runtime_, std::move(deliver))
          .set_after(delays_.at(endpoint) + (writes ? write_delay_ : 0ms));
    };
  }

  void hold() {
    open();
    token_ = take("x");
    etcd_.asked.clear();
  }

  // Returns how long the renewal took.
  std::chrono::nanoseconds renew() {
    const SteadyTime start = runtime_.steady_now();
    EXPECT_EQ(std::get<Answer>(ask("x", Heartbeat{token_, ++beat_, Ballot{}})).verdict,
              Verdict::beating);
    return runtime_.steady_now() - start;
  }

  // A holder with 20 seconds left logs in, and the replies take the given times. Returns the time
  // until it is connected.
  std::chrono::nanoseconds log_in_as_holder(std::size_t endpoints, std::chrono::seconds first,
                                            std::chrono::seconds second) {
    write_delay_ = 0s;
    make();
    open();
    make("user");
    access_.service.endpoints.resize(endpoints);
    etcd_.sign_ins = 0;
    const SteadyTime start = runtime_.steady_now();
    needed_by_ = start + 20s;
    write_delay_ = first;
    link_->open();
    runtime_.run_for(9s);
    EXPECT_EQ(etcd_.sign_ins, 1U);
    write_delay_ = second;
    run_until([&] { return greeting_.has_value(); });
    EXPECT_EQ(etcd_.sign_ins, 2U);
    return runtime_.steady_now() - start;
  }

  std::array<std::chrono::milliseconds, 3> delays_{};
  std::chrono::milliseconds write_delay_{};
  std::list<Timer> replies_;
  FencingToken token_;
  std::uint32_t beat_ = 0;
};

TEST_F(EtcdAttempts, SignsInFormsAGroupAndGrantsOnASlowCluster) {
  delays_.fill(7s);
  make("user");
  hold();
  EXPECT_FALSE(down_);
  EXPECT_EQ(renew(), 7s);
}

TEST_F(EtcdAttempts, KeepsOneSlowLoginForEachEndpointAcrossReconnections) {
  delays_.fill(20s);
  make("user");
  for (int round = 0; round < 3; ++round) {
    link_->open();
    runtime_.run_for(5s);
  }
  runtime_.run_for(3min);
  EXPECT_TRUE(greeting_);
  EXPECT_EQ(etcd_.sign_ins, 3U);
}

TEST_F(EtcdAttempts, KeepsASlowLoginAtAnEndpointThatAnswersProbes) {
  write_delay_ = 20s;
  make("user");
  for (int round = 0; round < 3; ++round) {
    link_->open();
    runtime_.run_for(5s);
  }
  runtime_.run_for(3min);
  EXPECT_TRUE(greeting_);
  EXPECT_EQ(etcd_.sign_ins, 1U);
}

TEST_F(EtcdAttempts, MovesASlowLoginWhenAProbeIsUnansweredOrFails) {
  write_delay_ = 1h;
  make("user");
  link_->open();
  runtime_.run_for(2s);
  EXPECT_EQ(etcd_.sign_ins, 1U);
  delays_[0] = 1h;
  runtime_.run_for(4s);
  EXPECT_EQ(etcd_.sign_ins, 2U);
  etcd_.troubles[1] = Kind::unknown;  // A member without a leader replies in this way.
  runtime_.run_for(4s);
  EXPECT_EQ(etcd_.sign_ins, 3U);
}

TEST_F(EtcdAttempts, AHolderAddsALoginAfterHalfOfItsTime) {
  EXPECT_EQ(log_in_as_holder(1, 1h, 1s), 11s);
  EXPECT_EQ(log_in_as_holder(3, 1h, 1s), 11s);
}

TEST_F(EtcdAttempts, AHolderKeepsItsFirstLoginAndAddsNoThird) {
  EXPECT_EQ(log_in_as_holder(1, 19s, 1h), 19s);
  EXPECT_EQ(log_in_as_holder(3, 19s, 1h), 19s);
}

TEST_F(EtcdAttempts, RepeatsALoginWhoseConnectionIsDead) {
  delays_.fill(1h);
  make("user");
  access_.service.endpoints.resize(1);
  link_->open();
  runtime_.run_for(1s);
  delays_.fill(0s);
  runtime_.run_for(2s);
  EXPECT_TRUE(greeting_);
  EXPECT_EQ(etcd_.sign_ins, 2U);
}

TEST_F(EtcdAttempts, RepeatsALoginOnALiveConnectionOnlyAfterAMinute) {
  write_delay_ = 1h;
  make("user");
  access_.service.endpoints.resize(1);
  link_->open();
  runtime_.run_for(59s);
  EXPECT_EQ(etcd_.sign_ins, 1U);
  write_delay_ = 0s;
  runtime_.run_for(12s);
  EXPECT_TRUE(std::exchange(down_, std::nullopt));
  hold();
  EXPECT_EQ(etcd_.sign_ins, 2U);
}

TEST_F(EtcdAttempts, PausesLongerAfterEachFailedLogin) {
  etcd_.sign_in_trouble = Kind::unknown;
  make("user");
  access_.service.endpoints.resize(1);
  open();
  ASSERT_TRUE(down_);
  EXPECT_TRUE(down_->text.contains("told so"));
  EXPECT_GE(etcd_.sign_ins, 5U);
  EXPECT_LE(etcd_.sign_ins, 14U);
}

TEST_F(EtcdAttempts, ReconnectsWithATokenOnlyIfItIsRecentAndThePasswordIsTheSame) {
  make("user");
  hold();
  runtime_.run_for(1min);
  renew();
  open();
  EXPECT_EQ(etcd_.sign_ins, 1U);
  runtime_.run_for(1min);
  open();
  EXPECT_EQ(etcd_.sign_ins, 2U);
  access_.password = "changed";
  open();
  open();  // Changed files count once they have been read twice.
  EXPECT_EQ(etcd_.sign_ins, 3U);
}

TEST_F(EtcdAttempts, FormsAGroupIfOnlyAMinorityIsFast) {
  delays_ = {0s, 7s, 1h};
  open();
  EXPECT_TRUE(greeting_);
}

TEST_F(EtcdAttempts, UsesTheFirstReplyAfterASuddenSlowdown) {
  hold();
  delays_.fill(20s);
  EXPECT_EQ(renew(), 20s);
  EXPECT_EQ(etcd_.puts("/p/beat/x#"), 1U);
  EXPECT_GT(std::exchange(silences_, 0), 0);
  etcd_.asked.clear();
  EXPECT_EQ(renew(), 20s);
  EXPECT_EQ(silences_, 0);
  ASSERT_EQ(etcd_.asked.size(), 1U);
  EXPECT_EQ(etcd_.asked[0].endpoint, 0U);
}

TEST_F(EtcdAttempts, WaitsForASlowEndpointWhileTheOthersFail) {
  hold();
  delays_[0] = 20s;
  etcd_.troubles = {{1, Kind::unknown}, {2, Kind::untrusted}};
  EXPECT_EQ(renew(), 20s);
}

TEST_F(EtcdAttempts, LeavesSilentEndpointsQuickly) {
  hold();
  delays_ = {1h, 1h, 0s};
  EXPECT_EQ(renew(), 2400ms);
  EXPECT_EQ(etcd_.puts("/p/beat/x#"), 1U);
  EXPECT_EQ(renew(), 0s);
  runtime_.run_for(2h);
  EXPECT_EQ(silences_, 0);
  delays_ = {0s, 0s, 1h};
  EXPECT_EQ(renew(), 1200ms) << "Replies that were overtaken must not raise the limit.";
}

TEST_F(EtcdAttempts, OneFastReplyRestoresQuickFailover) {
  hold();
  delays_.fill(20s);
  renew();
  delays_.fill(0s);
  renew();
  delays_[0] = 1h;
  EXPECT_EQ(renew(), 1200ms);
}

TEST_F(EtcdAttempts, LearnsThatOnlyWritesAreSlow) {
  hold();
  write_delay_ = 5s;
  renew();
  runtime_.run_for(5s);
  etcd_.asked.clear();
  EXPECT_EQ(renew(), 5s);
  EXPECT_EQ(etcd_.asked.size(), 1U);
}

TEST_F(EtcdAttempts, ASlowRefusalKeepsItsCause) {
  hold();
  delays_.fill(10s);
  etcd_.refuse = [](const EtcdTxn& txn) {
    return txn.reads() ? std::nullopt : std::optional(Kind::full);
  };
  EXPECT_EQ(std::get<Fault>(ask("x", Heartbeat{token_, 1, Ballot{}})).kind, FaultKind::full);
}

TEST_F(EtcdAttempts, ReplacesAConnectionThatStartsToRefuseTheCredentials) {
  make("user");
  hold();
  for (const Kind kind : {Kind::denied, Kind::signed_out}) {
    etcd_.replaced_connections = 0;
    etcd_.refuse = [this, kind](const EtcdTxn&) {
      return etcd_.replaced_connections == 0 ? std::optional(kind) : std::nullopt;
    };
    EXPECT_LT(renew(), 1s);
    runtime_.run_for(1s);
  }
}

TEST_F(EtcdAttempts, ReportsTheLastErrorWhileItIsStillConnecting) {
  delays_[1] = 1h;
  etcd_.troubles = {{0, Kind::unknown}};
  link_->open();
  runtime_.run_for(1s);
  EXPECT_EQ(link_->instead_of_greeting(), "; last error: told so");
}

TEST_F(EtcdAttempts, DoesNotRetryCredentialsThatHaveNeverWorked) {
  etcd_.refuse = [](const EtcdTxn&) { return std::optional(Kind::denied); };
  open();
  ASSERT_TRUE(down_);
  EXPECT_EQ(down_->code, Errc::not_permitted);
  EXPECT_EQ(etcd_.asked.size(), 1U);
}

}  // namespace
}  // namespace dexlock::testing::etcd_attempts_test
