#include "client/backends/ssh/rules/login_budget.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <list>
#include <optional>
#include <random>
#include <utility>
#include <vector>

namespace dexlock::login_budget_test {
namespace {

using namespace std::chrono_literals;
using Kind = LoginDecision::Kind;
using enum LoginOutcome;
using enum LoginCaller::Need;

constexpr LoginCaller kOptional{.need = optional, .waited = 4s};
constexpr LoginCaller kWanted{.need = wanted, .waited = 4s};
constexpr LoginCaller kNeeded{.need = needed, .waited = 4s};
constexpr LoginCaller kHolder{.need = needed, .waited = 4s, .time_left = 20s, .is_holder = true};
constexpr LoginCaller kLateHolder{.need = needed, .waited = 4s, .time_left = 4s, .is_holder = true};

// This follows PerSourcePenalties in sshd_config(5), with the default values.
struct Sshd {
  void charge(LoginTime amount, LoginTime now) {
    paid_at = std::max(paid_at, now) + amount;
    if (now < banned_until || paid_at - now > 15s) {
      banned_at = now < banned_until ? banned_at : now;
      banned_until = paid_at;
    }
  }
  // Once the ban has begun, sshd drops the rest of its queue for free. With 20 to 128 abandoned
  // connections, OpenSSH 10.5 banned for less than 30 s.
  void resume(LoginTime now) { charge(std::min(std::exchange(abandoned, 0), 30) * 1s, now); }
  [[nodiscard]] LoginTime last_ban() const { return banned_until - banned_at; }

  int abandoned = 0;  // These connections wait in the queue of a paused server.
  LoginTime paid_at{};
  LoginTime banned_at{};
  LoginTime banned_until{};
};

class LoginBudgetTest : public ::testing::Test {
 protected:
  // The login's ID is its number among those that have started.
  LoginDecision ask(const LoginCaller& caller = {}, PendingLogin login = {}) {
    login.began = now;
    login.limit = 10s;
    LoginDecision decision = budget.request(std::to_string(started + 1), login, caller);
    started += decision.kind == Kind::proceed ? 1 : 0;
    return decision;
  }
  void end(int login, LoginOutcome outcome) { budget.finish(std::to_string(login), outcome, now); }
  void log_in(LoginOutcome outcome, const LoginCaller& caller = {},
              const PendingLogin& login = {}) {
    ASSERT_EQ(ask(caller, login).kind, Kind::proceed);
    end(started, outcome);
  }
  // Returns how many of 40 such callers may start now.
  int admit(const LoginCaller& caller = {}, const PendingLogin& login = {}) {
    const int before = started;
    for (int count = 0; count < 40; ++count) {
      ask(caller, login);
    }
    return started - before;
  }
  // Lets time pass until a new caller has started its login, and returns that time.
  LoginTime wait_of(LoginCaller caller) {
    for (caller.waited = {}; caller.waited < 2h && ask(caller).kind != Kind::proceed;
         now += 250ms) {
      caller.waited += 250ms;
    }
    return caller.waited;
  }

  LoginBudget budget;
  LoginTime now = 1h;
  int started = 0;
};

TEST_F(LoginBudgetTest, HoldersTakeTurnsToRepeatALoginThatIsStillOpen) {
  LoginCaller again = kHolder;
  again.has_open_login = true;
  ASSERT_EQ(ask(kHolder).kind, Kind::proceed);
  now += 4s;
  EXPECT_EQ(admit(again), 1);
  again.time_left = 4s;
  now += 1s;
  EXPECT_EQ(admit(again), 1);
}

TEST_F(LoginBudgetTest, AHolderWhoseSshFailsQuietlyCausesNoBan) {
  for (int login = 0; login < 3; ++login) {
    log_in(failed, kHolder);
  }
  EXPECT_EQ(ask(kHolder).kind, Kind::wait);
  now += 5s;
  EXPECT_EQ(ask(kHolder).kind, Kind::proceed);
}

TEST_F(LoginBudgetTest, TwoSlowServersDoNotMakeAHangingOneNeeded) {
  log_in(unanswered);
  ASSERT_EQ(ask().kind, Kind::proceed);
  now += 10s;
  EXPECT_EQ(ask({.need = needed, .waited = 2500ms}).kind, Kind::wait);
  EXPECT_EQ(ask(kNeeded).kind, Kind::proceed);
}

TEST_F(LoginBudgetTest, CallersTakeTurnsUntilALoginHasSucceededAndThenThreeMayTry) {
  EXPECT_EQ(ask().kind, Kind::proceed);
  EXPECT_EQ(admit(), 0);
  end(1, accepted);
  EXPECT_EQ(admit(), 3);
}

TEST_F(LoginBudgetTest, TenCallersWithoutAMajorityFollowALoginThatSucceededWhileTheyWaited) {
  log_in(accepted);
  now += 5s;
  EXPECT_EQ(admit(kNeeded), 3);
  end(2, accepted);
  EXPECT_EQ(admit(kWanted), 1);
  EXPECT_EQ(admit({.need = needed}), 0);  // The other servers may still give it a majority.
  EXPECT_EQ(admit(kNeeded), 7);
}

TEST_F(LoginBudgetTest, ASuccessWithOneKeyDoesNotAdmitTenLoginsWithAnother) {
  log_in(accepted, {}, {.credentials = "first"});
  EXPECT_EQ(admit(kNeeded, {.credentials = "second"}), 3);
  EXPECT_EQ(admit(kNeeded, {.credentials = "first"}), 7);
}

TEST_F(LoginBudgetTest, ASuccessWithOneKeyDoesNotCancelThatOfAnother) {
  log_in(accepted, {}, {.credentials = "first"});
  log_in(accepted, {}, {.credentials = "second"});
  EXPECT_EQ(admit(kNeeded, {.credentials = "first"}), 10);
}

TEST_F(LoginBudgetTest, ASuccessWithOneKeyDoesNotRenewThatOfAnother) {
  log_in(accepted, {}, {.credentials = "first"});
  now += kNeeded.waited + 1s;
  log_in(accepted, {}, {.credentials = "second"});
  EXPECT_EQ(admit(kNeeded, {.credentials = "first"}), 3);
}

TEST_F(LoginBudgetTest, AHolderWaitsOnlyForTheOtherServers) {
  ask();
  now += 1500ms;
  end(1, accepted);
  now += 1min;
  ASSERT_EQ(admit(), 3);
  EXPECT_EQ(wait_of(kHolder), 3s);
  EXPECT_EQ(wait_of(kLateHolder), 1s);
  EXPECT_EQ(admit(kHolder), 40);
}

TEST_F(LoginBudgetTest, OnlyAHealthyHolderIgnoresTheDebt) {
  for (int login = 0; login < 3; ++login) {
    log_in(interrupted);
  }
  EXPECT_EQ(admit(kNeeded), 0);
  EXPECT_EQ(admit(kHolder), 1);
}

TEST_F(LoginBudgetTest, TheDebtNeverDelaysALoginByMoreThanOneCharge) {
  for (int login = 0; login < 40; ++login) {
    ASSERT_EQ(ask(kHolder).kind, Kind::proceed);
  }
  for (int login = 1; login <= 40; ++login) {
    end(login, failed);
  }
  EXPECT_EQ(wait_of(kNeeded), 5s);
}

TEST_F(LoginBudgetTest, HoldersWithARefusedKeyTakeTurns) {
  log_in(credentials_refused);
  log_in(accepted, {}, {.credentials = "other"});
  EXPECT_EQ(admit(kHolder), 2);
}

TEST_F(LoginBudgetTest, ALateHolderPausesOnlyForAsLongAsTheCharge) {
  log_in(credentials_refused);
  EXPECT_EQ(ask({.was_refused = true}).pause, 10s);
  log_in(credentials_refused);
  EXPECT_EQ(ask().pause, 20s);
  EXPECT_EQ(wait_of(kLateHolder), 5s);
}

TEST_F(LoginBudgetTest, ASuccessOrAMinuteErasesARefusal) {
  log_in(handshake_refused);
  log_in(accepted);
  log_in(handshake_refused);
  EXPECT_EQ(ask({.was_refused = true}).pause, 2s);
  now += 1min;
  log_in(handshake_refused);
  EXPECT_EQ(ask({.was_refused = true}).pause, 2s);
}

TEST_F(LoginBudgetTest, ANewKeyEndsThePauseUnlessARefusalWouldCauseABan) {
  for (int login = 0; login < 3; ++login) {
    log_in(credentials_refused, {.was_refused = true, .has_new_key = true});
  }
  EXPECT_EQ(ask({.has_new_key = true}).kind, Kind::paused);
}

TEST_F(LoginBudgetTest, OtherCredentialsShareTheDebtButNotThePause) {
  log_in(credentials_refused, {}, {.credentials = "a"});
  log_in(credentials_refused, {}, {.credentials = "a"});
  log_in(accepted);
  EXPECT_EQ(ask({}, {.credentials = "a"}).kind, Kind::paused);
  log_in(credentials_refused, {}, {.credentials = "c"});
  EXPECT_EQ(wait_of(kWanted), 5s);
}

TEST_F(LoginBudgetTest, AServerThatIsDownCostsNothing) {
  log_in(unanswered);
  for (int login = 0; login < 100; ++login) {
    log_in(unreachable, kOptional);
  }
  EXPECT_EQ(ask().limit, 10s);
}

TEST_F(LoginBudgetTest, ASlowServerGetsALongerLimit) {
  ask();
  now += 8s;
  end(1, accepted);
  EXPECT_EQ(ask().limit, 24s);
}

TEST_F(LoginBudgetTest, ACallerThatNeedsAHangingServerDoesNotWaitForAnOldLogin) {
  for (int login = 0; login < 12; ++login) {
    now += ask(kOptional).limit;
    end(started, unanswered);
  }
  ASSERT_EQ(ask(kOptional).limit, 1h);
  EXPECT_EQ(wait_of(kWanted), 5min);
  EXPECT_EQ(wait_of(kNeeded), 8s);
  EXPECT_EQ(wait_of(kHolder), 4s);
  EXPECT_EQ(wait_of(kLateHolder), 1s);
  now += 30min;
  EXPECT_EQ(admit(kOptional), 0);
  EXPECT_EQ(ask(kNeeded).limit, 2min);
}

TEST_F(LoginBudgetTest, AnInspectionRisksNoBanBehindSlowLogins) {
  for (const int expected : {1, 1, 1, 0}) {
    EXPECT_EQ(admit(kWanted), expected);
    now += 4s;
  }
}

TEST_F(LoginBudgetTest, LoginsThatKeepBeingKilledAreNotReplacedEarly) {
  for (int login = 0; login < 3; ++login) {
    log_in(interrupted, kOptional);
  }
  now += 30s;
  EXPECT_EQ(admit(kOptional), 0);
  for (int login = 3; login < 8; ++login) {
    now += 5s;
    log_in(interrupted, kWanted);
  }
  EXPECT_EQ(wait_of(kWanted), 5min);
}

TEST_F(LoginBudgetTest, AnotherAddressWithoutAnSshdDoesNotEndAHang) {
  log_in(unanswered);
  log_in(not_started);
  ASSERT_EQ(ask().limit, 30s);
  log_in(unreachable, {}, {.is_other_address = true});
  EXPECT_TRUE(budget.is_hanging);
  EXPECT_EQ(budget.abandoned, 1);
}

TEST_F(LoginBudgetTest, ASuccessAtAnotherAddressDropsTheFirstLoginButKeepsRecentOnes) {
  log_in(accepted);
  ask();
  now += 3s;
  ask();
  log_in(accepted, {}, {.is_other_address = true});
  end(2, unanswered);
  EXPECT_FALSE(budget.is_hanging);
  EXPECT_TRUE(budget.pending.contains("3"));
}

TEST_F(LoginBudgetTest, SlowLoginsCountUntilAnAddedLoginOvertakesThem) {
  log_in(accepted);
  ask();
  now += 4s;
  log_in(accepted);
  EXPECT_EQ(admit(), 2);
  now += 5s;
  log_in(accepted, kNeeded);
  EXPECT_EQ(admit(), 3);
}

TEST_F(LoginBudgetTest, AbandonedLoginsAreChargedWhenTheServerResumes) {
  log_in(unanswered);
  now += 1h;
  log_in(accepted);
  EXPECT_EQ(admit(), 2);
}

TEST_F(LoginBudgetTest, TheLoginsOfStoppedProcessesExpire) {
  log_in(accepted);
  ASSERT_EQ(admit(), 3);
  EXPECT_EQ(wait_of(kOptional), 70s);
}

// In seed 1458 of version 0.6.0's model, a server paused for 107 s with three logins under way.
// Callers at their last chance added logins, and two were killed just after it resumed. Together
// with six abandoned logins, that caused a ban of 15.4 s. Added logins now outlast such a pause.
TEST_F(LoginBudgetTest, Seed1458HoldersAddLoginsToAPausedServerAndRiskAShortBan) {
  log_in(accepted);
  ASSERT_EQ(admit(), 3);
  const LoginTime paused_at = now;
  now += 10s;
  for (const int login : {2, 3, 4}) {
    end(login, unanswered);
  }
  ASSERT_EQ(ask(kOptional).limit, 30s);
  for (const LoginTime time : {25700ms, 40700ms, 56600ms, 72400ms, 101800ms}) {
    now = paused_at + time;
    if (time == 40700ms) {
      end(5, unanswered);
    }
    EXPECT_GT(time + ask(kLateHolder).limit, 107s);
  }
  now = paused_at + 107s;
  Sshd sshd{.abandoned = static_cast<int>(budget.abandoned)};
  sshd.resume(now);
  sshd.charge(5s, now + 500ms);
  sshd.charge(5s, now + 600ms);
  EXPECT_EQ(sshd.last_ban(), 0s);
  sshd.charge(5s, now + 700ms);  // A third killed login still causes a ban, which is accepted.
  EXPECT_EQ(sshd.last_ban(), 18300ms);
}

struct Scenario {
  bool lacks_majority = false;  // Some callers need this server.
  bool removes_key = false;
  bool kills_logins = false;
  bool obeys_budget = true;
};

// A wait counts from when plain ssh would work, and ends when the caller's login starts.
struct Worst {
  LoginTime holder_wait{};
  LoginTime needed_wait{};
  LoginTime wait_after_refusal{};
  LoginTime ban{};
  LoginTime unexcused_ban{};
  int successes = 0;
};

// Up to 40 callers wait for their logins, use them for a while, and come back.
class LoginModel {
 public:
  LoginModel(unsigned seed, Scenario scenario) : random_(seed), scenario_(scenario) {
    callers_.resize(std::min<std::size_t>(1 + random_() % 50, 40));
    slowest_ = once_in(3) ? 5s : between(kStep, 5s);
    fastest_ = once_in(2) ? slowest_ : kStep;
    const bool is_mixed = once_in(2);
    const auto common_role = random_();
    for (Caller& caller : callers_) {
      const auto role = (is_mixed ? random_() : common_role) % (scenario.lacks_majority ? 4 : 2);
      caller.need = role == 0 ? optional : role == 1 ? wanted : needed;
      caller.holds_lock = role == 3;
      caller.credentials = std::to_string(is_mixed ? random_() % 3 : 0);
    }
  }

  Worst run() {
    for (; now_ < 15min; now_ += kStep) {
      if (now_ >= next_change_) {
        change_server();
      }
      std::erase_if(logins_, [this](Login& login) { return advance(login); });
      if (state_ != State::up || !knows_key_ || now_ < sshd_.banned_until) {
        works_since_ = now_;
      }
      is_excused_ &= sshd_.paid_at > now_ || sshd_.abandoned > 0 ||
                     std::ranges::any_of(logins_, &Login::is_added);
      if (now_ < sshd_.banned_until) {
        LoginTime& ban = is_excused_ ? worst_.ban : worst_.unexcused_ban;
        ban = std::max(ban, sshd_.last_ban());
      }
      const std::size_t first = random_();
      for (std::size_t index = 0; index < callers_.size(); ++index) {
        poll(callers_[(first + index) % callers_.size()]);
      }
    }
    return worst_;
  }

 private:
  static constexpr LoginTime kStep = 100ms;
  static constexpr LoginTime kLeaseLeft = 20s;
  // In a silent network, as behind a jump host, logins die and never reach sshd.
  enum class State { up, paused, down, silent };
  struct Caller {
    LoginCaller::Need need = optional;
    bool holds_lock = false;
    std::string credentials;
    LoginTime since{};    // The caller has lacked a connection since then.
    LoginTime asks_at{};  // Its current attempt has begun then.
    int login = 0;
    bool was_refused = false;
  };
  struct Login {
    int id;
    Caller* caller;
    LoginTime work_left;
    LoginTime deadline;
    bool is_added;
    bool is_dead = false;
  };

  bool once_in(unsigned count) { return random_() % count == 0; }
  LoginTime between(LoginTime low, LoginTime high) {
    return low + kStep * (static_cast<std::int64_t>(random_()) % ((high - low) / kStep + 1));
  }

  void change_server() {
    next_change_ = now_ + between(1s, once_in(2) ? 15s : 4min);
    sshd_.resume(now_);
    state_ = state_ == State::up ? static_cast<State>(random_() % 4) : State::up;
    knows_key_ = !scenario_.removes_key || !once_in(4);
    kills_logins_ = once_in(4) && scenario_.kills_logins;
    if (once_in(2)) {  // All connections break together.
      works_since_ = now_;
      for (Caller& caller : callers_) {
        if (caller.since > now_) {
          caller.since = caller.asks_at = now_;
        }
      }
    }
  }

  void poll(Caller& caller) {
    if (caller.login != 0 || now_ < caller.asks_at) {
      return;
    }
    LoginCaller facts{
        .need = caller.need, .waited = now_ - caller.asks_at, .was_refused = caller.was_refused};
    if (caller.holds_lock && now_ < caller.since + kLeaseLeft) {
      facts.is_holder = true;
      facts.time_left = caller.since + kLeaseLeft - now_;
    }
    if (caller.need == needed) {
      LoginTime& wait = caller.asks_at < refused_at_ + 1min ? worst_.wait_after_refusal
                        : facts.is_holder                   ? worst_.holder_wait
                                                            : worst_.needed_wait;
      wait = std::max(wait, now_ - std::max(caller.asks_at, works_since_));
    } else if (caller.need == optional && facts.waited < std::min<LoginTime>(fastest_, 1s)) {
      facts.need = needed;  // The other servers have not answered yet.
    }
    const LoginDecision decision =
        budget_.request(std::to_string(ids_ + 1),
                        {.credentials = caller.credentials, .began = now_, .limit = 10s}, facts);
    if (decision.kind == Kind::proceed || !scenario_.obeys_budget) {
      const bool is_added = caller.need == needed && facts.waited > 0s &&
                            (!logins_.empty() || sshd_.paid_at > now_ || sshd_.abandoned > 0);
      is_excused_ |= is_added;
      caller.login = ++ids_;
      const Login login{ids_, &caller, between(fastest_, slowest_),
                        now_ + std::max<LoginTime>(decision.limit, 10s), is_added};
      if (state_ == State::up && now_ < sshd_.banned_until) {
        finish(login, unreachable);
      } else {
        logins_.push_back(login);
      }
    }
  }

  // Returns true if the login has ended.
  bool advance(Login& login) {
    login.is_dead |= state_ == State::silent;
    const bool is_killed = kills_logins_ && once_in(200);
    if (is_killed || now_ >= login.deadline) {
      if (!login.is_dead && state_ == State::paused) {
        ++sshd_.abandoned;
      } else if (!login.is_dead && state_ == State::up) {
        sshd_.charge(is_killed && once_in(2) ? 5s : 1s, now_);
      }
      works_since_ = is_killed || !login.is_dead ? now_ : works_since_;
      finish(login,
             is_killed || (!login.is_dead && state_ == State::up) ? interrupted : unanswered);
    } else if (login.is_dead || state_ == State::paused) {
      // The caller starts another attempt, and leaves this login in the background.
      if (login.caller->login == login.id && once_in(100)) {
        login.caller->login = 0;
        login.caller->asks_at = now_;
      }
      return false;
    } else if (state_ == State::down) {
      finish(login, unreachable);
    } else if ((login.work_left -= kStep) > 0s) {
      return false;
    } else if (knows_key_) {
      ++worst_.successes;
      finish(login, accepted);
    } else {
      sshd_.charge(5s, now_);
      refused_at_ = now_;
      finish(login, credentials_refused);
    }
    return true;
  }

  void finish(const Login& login, LoginOutcome outcome) {
    budget_.finish(std::to_string(login.id), outcome, now_);
    if (Caller& caller = *login.caller; caller.login == login.id) {
      caller.login = 0;
      caller.was_refused = outcome == credentials_refused;
      caller.asks_at = now_ + (outcome == accepted ? between(30s, 2min) : 1s);
      caller.since = outcome == accepted ? caller.asks_at : caller.since;
    }
  }

  std::mt19937 random_;
  Scenario scenario_;
  LoginBudget budget_;
  Sshd sshd_;
  Worst worst_;
  std::vector<Caller> callers_;
  std::list<Login> logins_;
  State state_ = State::up;
  bool knows_key_ = true;
  bool kills_logins_ = false;
  bool is_excused_ = false;  // A caller without a majority has added a login to the current debt.
  LoginTime fastest_{};
  LoginTime slowest_{};
  LoginTime now_{};
  LoginTime next_change_ = 30s;
  LoginTime works_since_{};
  LoginTime refused_at_ = -1h;
  int ids_ = 0;
};

void check_model(Scenario scenario, LoginTime longest_ban) {
  const unsigned seeds = std::getenv("DEXLOCK_LONG") == nullptr ? 10 : 500;
  for (unsigned seed = 0; seed < seeds; ++seed) {
    SCOPED_TRACE(seed);
    const Worst worst = LoginModel(seed, scenario).run();
    // A holder waits 4 s for other servers, 4 s behind a dead login, and 5 s for another's login.
    EXPECT_LE(worst.holder_wait.count(), 13'000);
    // Other callers wait 8 s behind a dead login, 5 s for the next, and then go ten at a time.
    EXPECT_LE(worst.needed_wait.count(), 35'000);
    EXPECT_LE(worst.wait_after_refusal.count(), 65'000);  // The pause adds up to 30 s.
    EXPECT_LE(worst.ban.count(), longest_ban.count());
    EXPECT_EQ(worst.unexcused_ban.count(), 0);
    EXPECT_GT(worst.successes, 0);
  }
}

TEST(LoginBudgetModel, CallersWithAMajorityCauseNoBan) {
  check_model({.removes_key = true, .kills_logins = true}, 0s);
}

// Logins that run out of time just after a pause, and a second pause, can add to sshd's 30 s.
TEST(LoginBudgetModel, CallersWithoutAMajorityWaitBrieflyAndRiskOnlyAShortBan) {
  check_model({.lacks_majority = true}, 45s);
}

// Each open login then costs 5 s. All 40 holders may have one, and more are added during a pause.
TEST(LoginBudgetModel, AddedLoginsThatAreRefusedOrKilledProlongTheBan) {
  check_model({.lacks_majority = true, .removes_key = true, .kills_logins = true}, 7min);
}

TEST(LoginBudgetModel, TheSameEventsCauseABanWithoutTheBudget) {
  EXPECT_GT(LoginModel(1, {.removes_key = true, .obeys_budget = false}).run().unexcused_ban, 0s);
}

}  // namespace
}  // namespace dexlock::login_budget_test
