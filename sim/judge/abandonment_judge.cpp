#include "sim/judge/abandonment_judge.hpp"

#include <utility>

namespace dexlock::sim {

void AbandonmentJudge::on_request(const Ticket& asker) {
  clients_[asker.proposer] = asker.claim.client;
  withdrawn_.erase(asker.claim.client);
}

void AbandonmentJudge::on_ticket(const Ticket& ticket) {
  if (tickets_.emplace(ticket.claim.client, ticket.refresh).second) {
    on_request(ticket);
  }
}

void AbandonmentJudge::on_chosen(const Ballot& ballot, const Record& value) {
  has_record_ = true;
  const auto proposer = clients_.find(ballot.proposer);
  if (ballot.fast == 0 && proposer != clients_.end() && value.find(proposer->second) == nullptr) {
    withdrawn_.insert(proposer->second);
  }
}

void AbandonmentJudge::on_given_up(const std::string& who, std::function<bool()> is_responsible,
                                   Nanoseconds now) {
  given_up_.try_emplace(who, GivenUp{std::move(is_responsible), now});
}

void AbandonmentJudge::check(const Record& record, Nanoseconds latest, Nanoseconds now) {
  if (!has_record_) {
    return;
  }
  for (const Holder& holder : record.holders) {
    const auto request = given_up_.find(holder.who);
    if (request != given_up_.end() && request->second.at <= latest &&
        request->second.is_responsible() && !withdrawn_.contains(holder.client)) {
      findings_.add(now, "abandoned",
                    holder.who + " gave up " +
                        std::to_string((now - request->second.at).count() / 1'000'000) +
                        " ms ago, but it is still listed with token " +
                        std::to_string(holder.token.value));
    }
  }
}

}  // namespace dexlock::sim
