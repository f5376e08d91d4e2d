#include "sim/judge/proposal_watch.hpp"

#include <algorithm>
#include <bit>
#include <string>

#include "protocol/paxos/choose.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock::sim {
namespace {

std::string process_text(std::uint64_t process) { return "process " + std::to_string(process); }

// Adds the member of `peer` to the set, and returns the size of the set.
std::size_t add_member(std::uint32_t& members, const Peer& peer) {
  members |= 1U << peer.member;
  return static_cast<std::size_t>(std::popcount(members));
}

}  // namespace

SentRequest SentRequest::of(const Request& request) {
  if (const auto* prepare = std::get_if<Prepare>(&request)) {
    return {.kind = Kind::prepare, .ballot = prepare->ballot};
  }
  if (const auto* accept = std::get_if<Accept>(&request)) {
    return {.kind = Kind::accept, .ballot = accept->ballot};
  }
  if (const auto* fast = std::get_if<Fast>(&request)) {
    return {.kind = Kind::fast, .op = fast->op};
  }
  return {};
}

bool ProposalWatch::on_sent(const Peer& peer, const Request& request, Nanoseconds now) {
  if (const auto* prepare = std::get_if<Prepare>(&request)) {
    return on_prepare(peer, prepare->ballot, now);
  }
  if (const auto* accept = std::get_if<Accept>(&request)) {
    return on_accept(peer, *accept);
  }
  // A heartbeat names the ballot that its sender believes to be chosen.
  if (const auto* beat = std::get_if<Heartbeat>(&request)) {
    if (const auto round = rounds_.find(beat->granted); round != rounds_.end()) {
      on_known(peer, round->second, now);
    }
  }
  return false;
}

bool ProposalWatch::on_prepare(const Peer& peer, const Ballot& ballot, Nanoseconds now) {
  Round& round = rounds_[ballot];
  const bool is_new = round.process != peer.process || (round.asked & (1U << peer.member)) != 0;
  if (is_new) {
    round.process = peer.process;
    round.asked = round.promised = 0;
    round.promises.clear();
    registers_.on_prepared(ballot, process_text(peer.process), now);
  }
  add_member(round.asked, peer);
  return is_new;
}

// The first message with a value starts an operation on the register.
bool ProposalWatch::on_accept(const Peer& peer, const Accept& accept) {
  Round& round = rounds_[accept.ballot];
  if (std::exchange(round.is_proposed, true)) {
    return false;
  }
  if (forgets_) {
    const Ballot former = std::exchange(latest_of_process_[peer.process], accept.ballot);
    if (const auto operation = std::exchange(rounds_[former].operation, std::nullopt)) {
      linearizable_.on_given_up(*operation);
    }
  }
  const Record base = base_of(peer, round, accept);
  offers_.on_proposed(accept.ballot, base);
  round.operation = linearizable_.on_proposed(base, accept.value);
  round.promises = {};
  return true;
}

Record ProposalWatch::base_of(const Peer& peer, const Round& round, const Accept& accept) const {
  if (round.promises.size() >= majority(peer.members)) {
    return choose(round.promises, peer.members, accept.value->op);
  }
  const auto at = sticky_bases_.find(accept.ballot);
  if (at == sticky_bases_.end()) {
    return Record{};
  }
  const auto witnesses = [&](const auto& shown) {
    return std::ranges::count_if(at->second,
                                 [&](const auto& other) { return other.second == shown.second; });
  };
  return *std::ranges::max_element(at->second, {}, witnesses)->second;
}

void ProposalWatch::on_received(const Peer& peer, const SentRequest& sent, const Answer& answer,
                                Nanoseconds now) {
  const State& state = answer.state;
  if (state.promised.round == state.accepted.round + 1) {
    sticky_bases_[state.promised].insert_or_assign(peer.member, state.value);
  }
  if (sent.kind == SentRequest::Kind::prepare && answer.verdict == Verdict::promise) {
    Round& round = rounds_[sent.ballot];
    if (!round.is_proposed && add_member(round.promised, peer) > round.promises.size()) {
      round.promises.push_back(state);
    }
  } else if (sent.kind == SentRequest::Kind::accept && answer.verdict == Verdict::accepted) {
    Round& round = rounds_[sent.ballot];
    if (add_member(round.accepted, peer) >= majority(peer.members)) {
      on_known(peer, round, now);
    }
  } else if (sent.kind == SentRequest::Kind::fast && answer.verdict == Verdict::accepted &&
             add_member(fast_votes_[{state.accepted, sent.op}], peer) >=
                 fast_quorum(peer.members)) {
    linearizable_.on_fast_told(state.accepted, sent.op, process_text(peer.process), now);
  }
}

void ProposalWatch::on_known(const Peer& peer, Round& round, Nanoseconds now) {
  if (const auto operation = std::exchange(round.operation, std::nullopt)) {
    linearizable_.on_told(*operation, process_text(peer.process), now);
  }
}

}  // namespace dexlock::sim
