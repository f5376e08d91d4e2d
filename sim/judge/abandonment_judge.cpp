#include "sim/judge/abandonment_judge.hpp"

#include <utility>

#include "protocol/record/quorum.hpp"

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

void AbandonmentJudge::on_reply(const Peer& peer, const SentRequest& sent, const State& state) {
  if (sent.waiter && state.tickets.size() == kQueueHead) {
    behind_head_[{peer.process, *sent.waiter}].insert(peer.member);
  }
  for (const Ticket& ticket : state.tickets) {
    if (const auto servers = behind_head_.find({peer.process, ticket.claim.client});
        servers != behind_head_.end()) {
      servers->second.erase(peer.member);
    }
  }
  for (const Holder& holder : record_of(state).holders) {
    behind_head_.erase({peer.process, holder.client});
  }
}

void AbandonmentJudge::on_removal(const Peer& peer, const Ticket& ticket) {
  const auto servers = behind_head_.find({peer.process, ticket.claim.client});
  if (servers != behind_head_.end() && servers->second.size() >= majority(peer.members)) {
    withdrawn_.insert(ticket.claim.client);
  }
}

void AbandonmentJudge::on_chosen(const Ballot& ballot, const Record& value) {
  const auto proposer = clients_.find(ballot.proposer);
  if (ballot.fast == 0 && proposer != clients_.end() && value.find(proposer->second) == nullptr) {
    withdrawn_.insert(proposer->second);
  }
}

void AbandonmentJudge::on_given_up(const std::string& who, std::function<bool()> is_alive,
                                   Nanoseconds now) {
  given_up_.try_emplace(who, GivenUp{std::move(is_alive), now});
}

void AbandonmentJudge::check(const Record& record, Nanoseconds latest, Nanoseconds now) {
  for (const Holder& holder : record.holders) {
    const auto request = given_up_.find(holder.who);
    if (request != given_up_.end() && request->second.at <= latest && request->second.is_alive() &&
        !withdrawn_.contains(holder.client)) {
      findings_.add(now, "abandoned",
                    holder.who + " is alive and gave up " +
                        std::to_string((now - request->second.at).count() / 1'000'000) +
                        " ms ago, but it is still listed with token " +
                        std::to_string(holder.token.value));
    }
  }
}

}  // namespace dexlock::sim
