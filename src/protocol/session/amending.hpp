// The phase in which a client changes a lock that it neither holds nor requests. It repeats its
// proposal until the change is chosen or declined. See "Administrative changes" in protocol.md.
//
// Invariants:  all attempts have the same operation ID, so the change takes effect at most once.
// Threads:     none; the owner serializes calls.
#pragma once

#include <utility>

#include "protocol/session/amendment.hpp"
#include "protocol/session/attempts.hpp"
#include "protocol/session/contender.hpp"
#include "protocol/session/grant_history.hpp"
#include "protocol/session/next_step.hpp"

namespace dexlock::phases {

class Amending {
 public:
  Amending(Amendment amendment, OpId op) : amendment_(std::move(amendment)), op_(op) {}

  [[nodiscard]] NextStep attempt(Instant now, const Contender& contender,
                                 const GrantHistory& history) const;
  void on_value_sent(const SentValue& sent) { has_sent_ = has_sent_ || sent.value->op == op_; }
  [[nodiscard]] NextStep on_outcome(SessionStep& step, Attempts& attempts, Contender& contender,
                                    const Outcome& outcome) const;

  // Returns true if a value with the change has been sent. It may be chosen, now or later.
  [[nodiscard]] bool has_sent() const { return has_sent_; }

 private:
  Amendment amendment_;
  OpId op_;
  bool has_sent_ = false;
};

}  // namespace dexlock::phases
