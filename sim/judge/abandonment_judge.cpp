#include "sim/judge/abandonment_judge.hpp"

#include <algorithm>
#include <utility>

#include "protocol/record/quorum.hpp"

namespace dexlock::sim {

void AbandonmentJudge::on_request(const Ticket& asker) {
  clients_[asker.proposer] = asker.claim.client;
  withdrawn_.erase(asker.claim.client);
  removals_.erase(asker.claim.client);
}

void AbandonmentJudge::on_ticket(const Ticket& ticket) {
  if (tickets_.emplace(ticket.claim.client, ticket.refresh).second) {
    on_request(ticket);
  }
}

void AbandonmentJudge::on_ticket_removed(const ClientId& client, Epoch epoch, std::size_t member,
                                         std::size_t members, const Ballot& promised) {
  Removal& removal = removals_[client];
  if (!removal.has_majority) {
    removal.members[epoch].insert(member);
    removal.promised = std::max(removal.promised, promised);
    removal.has_majority = removal.members[epoch].size() >= majority(members);
  }
  if (settle(client, removal)) {
    removals_.erase(client);
  }
}

// A client that a value lists after its removal has the lock, and has to release it.
bool AbandonmentJudge::settle(const ClientId& client, const Removal& removal) {
  if (!removal.has_majority || chosen_holders_.contains(client)) {
    return removal.has_majority;
  }
  if (chosen_at_ < removal.promised) {
    return false;
  }
  withdrawn_[client].clear();
  return true;
}

void AbandonmentJudge::on_chosen(const Ballot& ballot, const Record& value) {
  has_record_ = true;
  const auto proposer = clients_.find(ballot.proposer);
  if (ballot.fast == 0 && proposer != clients_.end() && value.find(proposer->second) == nullptr) {
    withdrawn_[proposer->second].clear();
  }
  if (ballot >= chosen_at_) {
    chosen_at_ = ballot;
    chosen_holders_.clear();
    for (const Holder& holder : value.holders) {
      chosen_holders_.insert(holder.client);
      if (const auto grants = withdrawn_.find(holder.client); grants != withdrawn_.end()) {
        grants->second.insert(holder.token);
      }
    }
    std::erase_if(removals_, [this](const auto& one) { return settle(one.first, one.second); });
  }
}

void AbandonmentJudge::on_given_up(const std::string& who, std::function<bool()> is_responsible,
                                   Nanoseconds now) {
  given_up_.try_emplace(who, GivenUp{std::move(is_responsible), now});
}

bool AbandonmentJudge::is_excused(const ClientId& client) const {
  const auto grants = withdrawn_.find(client);
  return grants != withdrawn_.end() && grants->second.size() <= 1;
}

void AbandonmentJudge::check(const Record& record, Nanoseconds latest, Nanoseconds now) {
  if (!has_record_) {
    return;
  }
  for (const Holder& holder : record.holders) {
    const auto request = given_up_.find(holder.who);
    if (request != given_up_.end() && request->second.at <= latest &&
        request->second.is_responsible() && !is_excused(holder.client)) {
      findings_.add(now, "abandoned",
                    holder.who + " gave up " +
                        std::to_string((now - request->second.at).count() / 1'000'000) +
                        " ms ago, but it is still listed with token " +
                        std::to_string(holder.token.value));
    }
  }
}

}  // namespace dexlock::sim
