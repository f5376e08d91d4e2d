#include "client/backends/ssh/rules/login_budget.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <list>
#include <random>

namespace dexlock::login_budget_test {
namespace {

using namespace std::chrono_literals;
using Kind = LoginDecision::Kind;
using enum LoginOutcome;
using enum LoginUrgency;

class LoginBudgetTest : public ::testing::Test {
 protected:
  // The login's ID is its number among those that have started.
  LoginDecision ask(LoginRequest request = {}) {
    request.limit = 10s;
    const LoginDecision decision = budget.request(request, std::to_string(started + 1), now);
    started += decision.kind == Kind::proceed ? 1 : 0;
    return decision;
  }
  void end(int login, LoginOutcome outcome) { budget.finish(std::to_string(login), outcome, now); }
  void log_in(LoginOutcome outcome, const LoginRequest& request = {}) {
    ASSERT_EQ(ask(request).kind, Kind::proceed);
    end(started, outcome);
  }

  LoginBudget budget;
  LoginTime now = 1h;
  int started = 0;
};

TEST_F(LoginBudgetTest, CallersTakeTurnsUntilALoginHasSucceededAndThenThreeMayTry) {
  ASSERT_EQ(ask().kind, Kind::proceed);
  EXPECT_EQ(ask().kind, Kind::wait);
  end(1, accepted);
  for (const Kind expected : {Kind::proceed, Kind::proceed, Kind::proceed, Kind::wait}) {
    EXPECT_EQ(ask().kind, expected);
  }
}

TEST_F(LoginBudgetTest, CallersWaitForALoginThatTheyCanShare) {
  log_in(accepted);
  ASSERT_EQ(ask({.shared_name = "a"}).kind, Kind::proceed);
  now += 5s;
  EXPECT_EQ(ask({.shared_name = "a", .urgency = needed}).kind, Kind::wait);
  EXPECT_EQ(ask({.shared_name = "b"}).kind, Kind::proceed);
  EXPECT_EQ(ask({.shared_name = "a", .urgency = last_chance}).kind, Kind::proceed);
}

TEST_F(LoginBudgetTest, ACallerAtItsLastChanceGoesFirst) {
  log_in(accepted);
  for (int login = 0; login < 3; ++login) {
    ASSERT_EQ(ask().kind, Kind::proceed);
  }
  EXPECT_EQ(ask({.urgency = last_chance}).kind, Kind::wait);
  end(2, accepted);
  EXPECT_EQ(ask({.urgency = needed}).kind, Kind::wait);
  EXPECT_EQ(ask({.urgency = last_chance}).kind, Kind::proceed);
  end(3, accepted);
  now += 1s;
  EXPECT_EQ(ask({.urgency = optional}).kind, Kind::proceed);
}

TEST_F(LoginBudgetTest, ALastChancePausesOnlyForAsLongAsTheCharge) {
  log_in(credentials_refused);
  EXPECT_EQ(ask({.was_refused = true}).pause, 10s);
  log_in(credentials_refused);
  EXPECT_EQ(ask().pause, 20s);
  EXPECT_EQ(ask({.urgency = last_chance}).pause, 5s);
  now += 5s;
  EXPECT_EQ(ask({.urgency = last_chance}).kind, Kind::proceed);
}

TEST_F(LoginBudgetTest, OnlyAKeyThatWasWrittenSinceTheRefusedLoginEndsThePause) {
  log_in(credentials_refused);
  EXPECT_EQ(ask({.was_refused = true, .key_written = now - 1h}).kind, Kind::paused);
  for (int login = 0; login < 2; ++login) {
    now += 10ms;
    log_in(credentials_refused, {.was_refused = true, .key_written = now});
  }
  now += 10ms;
  EXPECT_EQ(ask({.key_written = now}).kind, Kind::paused);  // A fourth refusal would cause a ban.
}

TEST_F(LoginBudgetTest, OtherCredentialsShareTheDebtButNotThePause) {
  log_in(credentials_refused, {.credentials = "a"});
  log_in(credentials_refused, {.credentials = "a"});
  log_in(accepted, {.credentials = "b"});
  EXPECT_EQ(ask({.credentials = "a"}).kind, Kind::paused);
  log_in(credentials_refused, {.credentials = "c"});
  EXPECT_EQ(ask({.credentials = "b"}).kind, Kind::wait);
  now += 5s;
  EXPECT_EQ(ask({.credentials = "b"}).kind, Kind::proceed);
}

TEST_F(LoginBudgetTest, AServerThatIsDownCostsNothing) {
  for (int login = 0; login < 100; ++login) {
    log_in(login % 2 == 0 ? unreachable : not_listening, {.urgency = optional});
  }
}

TEST_F(LoginBudgetTest, ACallerThatNeedsAStalledServerDoesNotWaitForAnOldLogin) {
  while (budget.history().limit < 1h) {
    const LoginDecision decision = ask({.urgency = optional});
    ASSERT_EQ(decision.kind, Kind::proceed);
    now += decision.limit;
    end(started, unanswered);
  }
  ASSERT_EQ(ask({.urgency = optional}).limit, 1h);
  now += 60s;
  EXPECT_EQ(ask({.urgency = optional}).kind, Kind::wait);
  log_in(accepted, {.urgency = needed});
}

TEST_F(LoginBudgetTest, AnotherAddressWithoutAnSshdDoesNotEndAStall) {
  log_in(unanswered);
  ASSERT_EQ(ask().limit, 30s);
  log_in(not_listening, {.is_other_address = true});
  EXPECT_TRUE(budget.history().is_stalled);
  EXPECT_EQ(budget.history().unanswered, 1);
}

TEST_F(LoginBudgetTest, ASuccessAtOneAddressDropsTheLoginsAtTheOthers) {
  for (const int winner : {1, 2, 3}) {
    budget = LoginBudget();
    started = 0;
    for (const bool is_other_address : {false, true, true}) {
      ASSERT_EQ(ask({.is_other_address = is_other_address, .race = "a"}).kind, Kind::proceed);
    }
    end(winner, accepted);
    EXPECT_TRUE(budget.history().pending.empty()) << winner;
    EXPECT_EQ(budget.history().paid_at, now + 2s) << winner;
  }
}

TEST_F(LoginBudgetTest, ASuccessAtOneAddressKeepsTheLoginsOfOtherCallers) {
  log_in(accepted);
  ASSERT_EQ(ask({.race = "a"}).kind, Kind::proceed);
  ASSERT_EQ(ask({.race = "b"}).kind, Kind::proceed);
  log_in(accepted, {.is_other_address = true, .race = "a"});
  ASSERT_EQ(budget.history().pending.size(), 1U);
  EXPECT_EQ(budget.history().pending[0].race, "b");
}

TEST_F(LoginBudgetTest, TheLoginsOfStoppedProcessesExpire) {
  log_in(accepted);
  for (int login = 0; login < 3; ++login) {
    ASSERT_EQ(ask().kind, Kind::proceed);
  }
  now += 90s;
  EXPECT_EQ(ask().kind, Kind::proceed);
}

// This follows the description of PerSourcePenalties in sshd_config(5), with the default values.
struct Sshd {
  enum class State { up, paused, down };

  void charge(LoginTime amount, LoginTime now) {
    paid_at = std::max(paid_at, now) + amount;
    has_banned = has_banned || paid_at - now > 15s;
  }

  State state = State::up;
  bool knows_key = true;
  int abandoned = 0;  // These connections wait in the queue of a paused server.
  LoginTime paid_at{};
  bool has_banned = false;
};

class RandomEvents {
 public:
  RandomEvents(unsigned seed, bool obeys_budget) : random_(seed), obeys_budget_(obeys_budget) {}

  // A server that is paused for longer than five minutes is not needed by any caller.
  void run(LoginTime length) {
    const int callers = 1 + static_cast<int>(random_() % 30);
    for (const LoginTime end = now_ + length; now_ < end; now_ += kStep) {
      change_server();
      std::erase_if(logins_, [this](Login& login) { return advance(login); });
      if (once_in(LoginTime(10s) / callers)) {
        request();
      }
    }
  }

  Sshd sshd;
  int successes = 0;

 private:
  static constexpr LoginTime kStep = 100ms;
  struct Login {
    std::string id;
    LoginTime work_left;
    LoginTime deadline;
  };

  bool once_in(LoginTime period) { return random_() % static_cast<unsigned>(period / kStep) == 0; }

  void change_server() {
    if (now_ < next_change_) {
      return;
    }
    next_change_ = now_ + (once_in(2s) ? 1h : 1s * static_cast<int>(1 + random_() % 120));
    is_long_ = next_change_ - now_ > 5min;
    const bool was_up = sshd.state == Sshd::State::up;
    sshd.state = was_up ? static_cast<Sshd::State>(random_() % 3) : Sshd::State::up;
    sshd.charge(std::exchange(sshd.abandoned, 0) * 1s, now_);
    if (sshd.state == Sshd::State::down) {
      sshd.paid_at = {};  // An sshd keeps the debts only in its memory.
    }
    // The exception for a needed server assumes that the key is not removed during a pause.
    if (was_up && sshd.state != Sshd::State::paused && now_ - resumed_at_ > 10s) {
      sshd.knows_key = random_() % 3 != 0;
    } else if (sshd.state == Sshd::State::paused) {
      sshd.knows_key = true;
    }
    resumed_at_ = was_up ? resumed_at_ : now_;
  }

  void request() {
    const auto urgency = is_long_ ? optional : static_cast<LoginUrgency>(random_() % 4);
    const std::string id = std::to_string(++ids_);
    const LoginDecision decision = budget_.request(
        {.credentials = std::to_string(random_() % 3), .urgency = urgency, .limit = 10s}, id, now_);
    if (decision.kind == Kind::proceed || !obeys_budget_) {
      logins_.push_back({id, kStep * static_cast<int>(1 + random_() % 20),
                         now_ + std::max<LoginTime>(decision.limit, 10s)});
    }
  }

  // Returns true if the login has ended.
  bool advance(Login& login) {
    std::optional<LoginOutcome> outcome;
    if (sshd.state == Sshd::State::down) {
      outcome = not_listening;
    } else if (sshd.state == Sshd::State::paused) {
      if (now_ >= login.deadline) {
        ++sshd.abandoned;
        outcome = unanswered;
      }
    } else if (once_in(20s)) {
      sshd.charge(random_() % 2 == 0 ? 1s : 5s, now_);
      outcome = interrupted;
    } else if ((login.work_left -= kStep) <= 0s) {
      sshd.charge(sshd.knows_key ? 0s : 5s, now_);
      successes += sshd.knows_key ? 1 : 0;
      outcome = sshd.knows_key ? accepted : credentials_refused;
    }
    if (outcome) {
      budget_.finish(login.id, *outcome, now_);
    }
    return outcome.has_value();
  }

  std::mt19937 random_;
  bool obeys_budget_;
  LoginBudget budget_;
  std::list<Login> logins_;
  LoginTime now_{};
  LoginTime next_change_ = 60s;
  LoginTime resumed_at_{};
  bool is_long_ = false;
  int ids_ = 0;
};

TEST(LoginBudgetModel, RandomOutagesPausesAndKeyChangesCauseNoBan) {
  const unsigned seeds = std::getenv("DEXLOCK_LONG") == nullptr ? 20 : 2000;
  for (unsigned seed = 0; seed < seeds; ++seed) {
    RandomEvents events(seed, true);
    events.run(2h);
    EXPECT_FALSE(events.sshd.has_banned) << "seed " << seed;
    EXPECT_GT(events.successes, 0) << "seed " << seed;
  }
}

TEST(LoginBudgetModel, TheSameEventsCauseABanWithoutTheBudget) {
  RandomEvents events(1, false);
  events.run(2h);
  EXPECT_TRUE(events.sshd.has_banned);
}

}  // namespace
}  // namespace dexlock::login_budget_test
