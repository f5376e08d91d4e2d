#include "protocol/session/release_evidence.hpp"

#include <algorithm>
#include <chrono>

#include "protocol/record/quorum.hpp"

namespace dexlock {

std::size_t ReleaseEvidence::Proposal::unused_votes() const {
  return static_cast<std::size_t>(std::ranges::count_if(votes, [this](const auto& vote) {
    const auto later = reads.find(vote.first);
    return later != reads.end() && later->second <= vote.second && gone_at > vote.second;
  }));
}

// A successor can build on a handover without a new promise only if a majority has accepted it.
bool ReleaseEvidence::Proposal::had_no_effect() const {
  const auto has_voted = [this](std::size_t server) { return votes.contains(server); };
  return votes.size() < majority(servers) && std::ranges::none_of(refused_by, has_voted) &&
         refused_by.size() + unused_votes() == servers;
}

bool ReleaseEvidence::Proposal::awaits_replies() const {
  if (!read) {
    return refused_by.size() >= majority(servers) && votes.empty();
  }
  const auto was_read = [this](const auto& vote) { return reads.contains(vote.first); };
  return votes.size() < majority(servers) &&
         std::cmp_equal(std::ranges::count_if(votes, was_read), unused_votes());
}

void ReleaseEvidence::on_proposed(AttemptId attempt, const Record& value, std::size_t servers) {
  if (value.op == removal_) {
    proposals_.push_back({.attempt = attempt, .servers = servers});
  }
}

void ReleaseEvidence::on_reply(std::size_t server, AttemptId attempt, const Answer& answer) {
  const State& state = answer.state;
  for (Proposal& proposal : proposals_) {
    if (attempt == proposal.read) {
      proposal.reads.emplace(server, state.promised);
    } else if (attempt == proposal.attempt && answer.verdict == Verdict::accepted) {
      proposal.votes.emplace(server, state.promised);
    } else if (attempt == proposal.attempt && answer.verdict == Verdict::low) {
      proposal.refused_by.insert(server);
      if (!proposal.read && proposal.gone_at < state.accepted &&
          record_of(state).find(token_) == nullptr) {
        proposal.gone_at = state.accepted;
      }
    }
  }
}

bool ReleaseEvidence::needs_read() const {
  return !proposals_.empty() && proposals_.back().gone_at && !proposals_.back().read &&
         !proposals_.back().had_no_effect();
}

bool ReleaseEvidence::was_taken_away(const Record& chosen) const {
  if (chosen.last && chosen.last->token == token_) {
    return chosen.last->how != EndKind::released;
  }
  return std::ranges::all_of(proposals_, &Proposal::had_no_effect);
}

std::optional<Nanoseconds> ReleaseEvidence::next_pause(const Record& chosen) {
  constexpr unsigned kPausesMax = 5;
  constexpr std::chrono::milliseconds kFirstPause{10};
  const bool is_decided = (chosen.last && chosen.last->token == token_) || was_taken_away(chosen);
  const bool is_likely = std::ranges::all_of(proposals_, [](const Proposal& proposal) {
    return proposal.had_no_effect() || proposal.awaits_replies();
  });
  if (is_decided || !is_likely || pauses_ == kPausesMax) {
    return std::nullopt;
  }
  return kFirstPause * (1U << pauses_++);
}

}  // namespace dexlock
