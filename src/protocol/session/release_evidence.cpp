#include "protocol/session/release_evidence.hpp"

#include <algorithm>
#include <chrono>

#include "protocol/record/quorum.hpp"

namespace dexlock {

void ReleaseEvidence::on_proposed(AttemptId attempt, const Record& value, std::size_t servers) {
  if (value.op == removal_) {
    proposals_.push_back({.attempt = attempt, .servers = servers, .refused_by = {}});
  }
}

void ReleaseEvidence::on_reply(std::size_t server, AttemptId attempt, const Answer& answer) {
  const auto proposal = std::ranges::find(proposals_, attempt, &Proposal::attempt);
  if (proposal != proposals_.end() && answer.verdict == Verdict::low) {
    proposal->refused_by.insert(server);
  } else if (proposal != proposals_.end() && answer.verdict == Verdict::accepted) {
    proposal->accepted = true;
  }
}

bool ReleaseEvidence::was_taken_away(const Record& chosen) const {
  if (chosen.last && chosen.last->token == token_) {
    return chosen.last->how != EndKind::released;
  }
  return std::ranges::all_of(proposals_, [](const Proposal& proposal) {
    return proposal.refused_by.size() == proposal.servers && !proposal.accepted;
  });
}

std::optional<Nanoseconds> ReleaseEvidence::next_pause(const Record& chosen) {
  constexpr unsigned kPausesMax = 5;
  constexpr std::chrono::milliseconds kFirstPause{10};
  const bool is_decided = (chosen.last && chosen.last->token == token_) || was_taken_away(chosen);
  const bool is_likely = std::ranges::all_of(proposals_, [](const Proposal& proposal) {
    return proposal.refused_by.size() >= majority(proposal.servers) && !proposal.accepted;
  });
  if (is_decided || !is_likely || pauses_ == kPausesMax) {
    return std::nullopt;
  }
  return kFirstPause * (1U << pauses_++);
}

}  // namespace dexlock
