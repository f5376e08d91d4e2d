#include "sim/judge/offer_judge.hpp"

#include <string>

#include "protocol/record/change.hpp"

namespace dexlock::sim {

void OfferJudge::on_proposed(const Ballot& ballot, const Record& base) {
  if (!base.is_free()) {
    bases_.insert_or_assign(ballot, base);
  }
}

void OfferJudge::on_stored(const Ballot& ballot, const Record& value, Nanoseconds now) {
  const auto proposal = bases_.extract(ballot);
  if (proposal.empty()) {
    return;
  }
  const Record& base = proposal.mapped();
  const auto victim = victims_.find(ballot);
  // Shared holders leave in any order, so the new departure need not have the highest token.
  const bool records_departure =
      value.last != base.last || value.hidden_departure.value() != base.hidden_departure.value();
  for (const Holder& holder : base.holders) {
    if (value.find(holder.token) != nullptr || records_departure) {
      continue;
    }
    // An ordinary release also records nothing while an earlier holder still has to be fenced.
    const bool is_release = value.find(holder.client) == nullptr && is_unfenced(base.last);
    const bool is_evicted = victim != victims_.end() && victim->second == holder.token;
    if (is_evicted || (holder.ticket && !is_release)) {
      const GrantId grant{holder.token, holder.op};
      removed_.insert(grant);
      check(grant, now);
    }
  }
}

void OfferJudge::on_work(const Holder& holder, Nanoseconds now) {
  const GrantId grant{holder.token, holder.op};
  used_.insert(grant);
  check(grant, now);
}

void OfferJudge::check(const GrantId& grant, Nanoseconds now) {
  if (used_.contains(grant) && removed_.contains(grant)) {
    findings_.add(now, "offers",
                  "token " + std::to_string(grant.token.value) +
                      " was removed as an unused handover, but work began under it");
  }
}

}  // namespace dexlock::sim
