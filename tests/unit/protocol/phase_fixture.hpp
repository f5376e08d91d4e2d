// The objects that a phase of a session receives, for tests that call one phase directly.
#pragma once

#include <gtest/gtest.h>

#include "protocol/session/attempts.hpp"
#include "protocol/session/contender.hpp"
#include "protocol/session/grant_history.hpp"
#include "protocol/session/next_step.hpp"

namespace dexlock {

struct PhaseTest : testing::Test {
  static constexpr std::chrono::milliseconds kLease{10'000};
  static constexpr Ballot kBallot{.epoch = 1, .round = 1};

  static Instant at(int ms) {
    return Instant{std::chrono::milliseconds(ms), std::chrono::milliseconds(ms)};
  }

  // Applies the proposal to `base`, as if a majority had accepted the result.
  static Chosen choose(const phases::NextStep& next, const Record& base = {}) {
    const Change change = std::get<phases::Propose>(next).operation.change(base, {});
    return Chosen{.ballot = kBallot, .value = change.next.value(), .sent = {}, .sticky = {}};
  }

  // Records a grant to this client in the history, and returns its record.
  Record grant() {
    const AcquireSpec spec{
        .claim = setup.claim, .op = OpId{"grant"}, .epoch = Epoch{1}, .terms = setup.terms};
    const Record record = acquire(Record{}, spec).next.value();
    history.before_proposing_grant(step, spec.op, false);
    history.on_granted(FencingToken{1},
                       Chosen{.ballot = kBallot, .value = record, .sent = {}, .sticky = {}});
    step = SessionStep{step.now};
    return record;
  }

  template <class T>
  static bool is(const phases::NextStep& next) {
    return std::holds_alternative<T>(next);
  }
  template <class E>
  [[nodiscard]] bool reported() const {
    return !step.output.events.empty() && std::holds_alternative<E>(step.output.events.back());
  }

  SessionSetup setup{.servers = 3,
                     .proposer = {1, 1},
                     .claim = {.client = ClientId{"a"}},
                     .terms = {.lease = kLease, .claim = kLease / 2},
                     .fast_ballots = false};
  Contender contender{setup};
  Attempts attempts{setup};
  GrantHistory history{Epoch{1}};
  SessionStep step{at(1000)};
};

}  // namespace dexlock
