#include "sim/judge/eviction_judge.hpp"

#include <algorithm>
#include <bit>
#include <string>

#include "protocol/record/quorum.hpp"
#include "protocol/record/record.hpp"

namespace dexlock::sim {

void EvictionJudge::on_beat_sent(FencingToken token, std::uint32_t beat, std::size_t servers,
                                 Nanoseconds now) {
  // A heartbeat that has waited for a connection was started before any with a higher number.
  auto& of_token = beats_[token];
  const auto later = of_token.upper_bound(beat);
  const Nanoseconds started = later == of_token.end() ? now : later->second.started;
  of_token.try_emplace(beat, Beat{.started = started, .asked = servers});
}

void EvictionJudge::on_beat_acknowledged(std::size_t server, FencingToken token, std::uint32_t beat,
                                         Nanoseconds now) {
  auto& of_token = beats_[token];
  const auto at = of_token.find(beat);
  if (at == of_token.end()) {
    return;
  }
  at->second.servers |= 1U << server;
  if (const auto evicted = chosen_.find(token); evicted != chosen_.end()) {
    check(token, at->second, evicted->second, now);
  }
}

void EvictionJudge::on_beat_recreated(FencingToken token, std::uint32_t beat, Nanoseconds now) {
  if (const auto at = beats_[token].find(beat);
      at != beats_[token].end() && at->second.servers == 0) {
    at->second.stored_after = now;
  }
}

void EvictionJudge::on_vote(const Record& value) {
  for (const Holder& holder : value.holders) {
    const Terms& terms = holder.terms;
    const ObservationTimes own{terms.lease + terms.stop, holder.ticket
                                                             ? std::min(terms.claim, terms.lease)
                                                             : terms.lease + terms.stop};
    ObservationTimes& least = required_.try_emplace(holder.token, own).first->second;
    least = {std::min(least.claimed, own.claimed), std::min(least.unclaimed, own.unclaimed)};
  }
}

// The evidence of an eviction exists once its heartbeat has been sent and its boot IDs have been
// shown. It must also be at least as old as the victim's terms require.
void EvictionJudge::on_evict_sent(const Prepare& prepare, Nanoseconds now) {
  Nanoseconds observed{};
  for (const BootId& boot : prepare.boots) {
    observed = std::max(observed, boots_.try_emplace(boot, now).first->second);
  }
  const auto& beats = beats_[prepare.victim];
  if (const auto later = beats.upper_bound(prepare.beat); later != beats.begin()) {
    const Beat& evidence = std::prev(later)->second;
    observed = std::max({observed, evidence.started, evidence.stored_after});
  }
  if (const auto at = required_.find(prepare.victim); trusts_clocks_ && at != required_.end()) {
    observed =
        std::min(observed, now - (prepare.beat == 0 ? at->second.unclaimed : at->second.claimed));
  }
  sent_.try_emplace(prepare.ballot, Eviction{prepare.victim, observed});
}

void EvictionJudge::on_base(const Ballot& ballot, const Record& base) {
  const auto at = sent_.find(ballot);
  if (at != sent_.end() && base.find(at->second.victim) == nullptr) {
    sent_.erase(at);
  }
}

void EvictionJudge::on_chosen(const Ballot& ballot, const Record& value, Nanoseconds now) {
  for (const Holder& holder : value.holders) {
    // No chosen grant comes back, so what was evicted was one that had never been chosen, and the
    // token is another client's now.
    if (chosen_.erase(holder.token) > 0) {
      beats_.erase(holder.token);
    }
  }
  const auto at = sent_.find(ballot);
  if (at == sent_.end() || value.find(at->second.victim) != nullptr) {
    return;
  }
  ++evictions_;
  const Eviction& eviction = at->second;
  const auto known = chosen_.try_emplace(eviction.victim, eviction.observed).first;
  known->second = std::min(known->second, eviction.observed);
  for (const auto& [number, beat] : beats_[eviction.victim]) {
    check(eviction.victim, beat, known->second, now);
  }
}

void EvictionJudge::check(FencingToken token, const Beat& beat, Nanoseconds observed,
                          Nanoseconds now) {
  const auto acks = static_cast<std::size_t>(std::popcount(beat.servers));
  if (beat.started > observed && acks >= majority(beat.asked)) {
    findings_.add(now, "evictions",
                  "token " + std::to_string(token.value) + " was evicted on evidence from " +
                      std::to_string(observed.count()) + " ns on, and a heartbeat started at " +
                      std::to_string(beat.started.count()) + " ns was acknowledged by a majority");
  }
}

}  // namespace dexlock::sim
