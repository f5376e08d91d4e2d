#include "protocol/session/grant_history.hpp"

#include <algorithm>

namespace dexlock {

void GrantHistory::resume(const Saved& saved, Epoch epoch) {
  if (saved.granted_at > zero_ballot(epoch)) {
    last_grant_count_.reset();
  }
  last_heartbeat_ = saved.beat;
  if (saved.maybe_listed || saved.token.value != 0) {
    listed_ = saved.maybe_listed ? Listed::permanently : Listed::until_released;
  }
  if (saved.token.value != 0 && saved.record) {
    token_ = saved.token;
    ballot_ = saved.granted_at;
    record_ = saved.record;
  }
}

void GrantHistory::save_to(Saved& saved) const {
  saved.granted_at = ballot_;
  saved.beat = last_heartbeat_;
  saved.maybe_listed = may_be_listed();
}

OwnGrant GrantHistory::own_grant() const {
  const Holder* mine = record_ ? record_->find(token_) : nullptr;
  return mine != nullptr ? OwnGrant{{token_, mine->op}, mine->client} : OwnGrant{};
}

void GrantHistory::on_request() { forget_token(); }

void GrantHistory::before_proposing_grant(SessionStep& step, const OpId& op, bool is_fast) {
  listed_ = std::max(listed_, is_fast ? Listed::permanently : Listed::until_released);
  proposed_grant_ = op;
  has_sent_fast_ = has_sent_fast_ || is_fast;
  step.output.save = true;
}

void GrantHistory::before_posting_ticket(SessionStep& step) {
  listed_ = Listed::permanently;
  step.output.save = true;
}

void GrantHistory::on_granted(FencingToken token, const Chosen& chosen) {
  token_ = token;
  last_grant_count_ =
      static_cast<std::uint32_t>(std::min<std::uint64_t>(chosen.value->count, kTicketNumberMax));
  on_confirmed(chosen);
}

void GrantHistory::on_handover(FencingToken token, const Ballot& ballot, Value record) {
  token_ = token;
  ballot_ = ballot;
  record_ = std::move(record);
}

void GrantHistory::on_confirmed(const Chosen& chosen) {
  ballot_ = chosen.ballot;
  record_ = chosen.value;
}

void GrantHistory::on_released(const Chosen& chosen) {
  if (listed_ == Listed::until_released) {
    listed_ = Listed::no;
  }
  ballot_ = chosen.ballot;
  record_ = {};
  forget_token();
}

void GrantHistory::forget_token() {
  token_ = FencingToken{};
  done_.reset();
  outcome_.reset();
  amendment_.reset();
}

}  // namespace dexlock
