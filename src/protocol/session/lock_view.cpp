#include "protocol/session/lock_view.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "protocol/lease/timing.hpp"
#include "protocol/paxos/acceptor.hpp"
#include "protocol/paxos/choose.hpp"
#include "protocol/record/handover_boots.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kObserversMax = 2 * kHoldersMax;

}  // namespace

bool keeps_heartbeats(const Record& record, FencingToken token, std::size_t servers) {
  return servers == 1 || record.count < count_of(token) + kPastBeatsMax;
}

LockView::LockView(std::size_t servers, Epoch epoch, ClientId me, std::uint32_t drift_ppm)
    : epoch_(epoch),
      me_(me),
      drift_ppm_(drift_ppm),
      states_(servers),
      earliest_sights_(servers),
      reservations_(drift_ppm) {}

LockView LockView::for_members(std::size_t servers, Epoch epoch) const {
  LockView view(servers, epoch, me_, drift_ppm_);
  view.reservations_ = reservations_;
  return view;
}

void LockView::saw(std::size_t server, const State& state, Instant now) {
  const Record& record = record_of(state);
  const auto beat_of = [&](FencingToken token) {
    const auto at = state.beats.find(token);
    return at == state.beats.end() ? 0U : at->second;
  };
  for (const Holder& holder : record.holders) {
    if (holder.client == me_) {
      continue;
    }
    if (observers_.size() >= kObserversMax) {
      observers_.clear();  // costs time, never safety
    }
    const GrantId grant{holder.token, holder.op};
    observers_.try_emplace(grant, grant, states_.size());
  }
  const FencingToken newest = make_token(epoch_, record.count);
  auto& earliest = earliest_sights_[server];
  if (!earliest || earliest->boot != state.boot || newest < earliest->token) {
    earliest = EarliestSight{state.boot, newest};
  }
  for (auto at = observers_.begin(); at != observers_.end();) {
    const FencingToken token = at->first.token;
    // The count at ballot zero is the token floor, which says nothing about this grant.
    const bool moved_on = state.accepted != zero_ballot(epoch_) &&
                          count_of(token) <= record.count && record.find(at->first) == nullptr;
    if (moved_on && !may_be_overruled(server, state, at->first)) {
      at->second.forget(server);
    } else {
      at->second.saw(server, beat_of(token), state.boot, earliest->token < token, now);
    }
    at = at->second.empty() ? observers_.erase(at) : std::next(at);
  }
  if (auto& known = states_[server]; !known || !is_older(state, *known)) {
    known = state;
  }
  learn_handover_boots();
  watch_reservations(record, now);
}

// A renewal that a single server has missed may still be the latest one.
void LockView::watch_reservations(const Record& shown, Instant now) {
  reservations_.saw(shown, now);
  const auto has_answered = [](const auto& state) { return state.has_value(); };
  if (reservations_.empty() ||
      std::cmp_less(std::ranges::count_if(states_, has_answered), majority(states_.size()))) {
    return;
  }
  reservations_.forget_if([this](const std::string& mark) {
    const auto has_mark = [&](const Reservation& one) {
      return one.renewal && one.renewal->mark == mark;
    };
    return std::ranges::none_of(states_, [&](const auto& state) {
      return state && std::ranges::any_of(record_of(*state).reservations, has_mark);
    });
  });
}

// A proposal that was not chosen may repeat a grant after its claim, and name later boot IDs.
void LockView::learn_handover_boots() {
  const State* chosen = observers_.empty() ? nullptr : surely_chosen(states_);
  if (chosen == nullptr) {
    return;
  }
  for (const Holder& holder : record_of(*chosen).holders) {
    const auto at = observers_.find(GrantId{holder.token, holder.op});
    for (std::size_t server = 0; at != observers_.end() && server < states_.size(); ++server) {
      const auto& seen = at->second.sightings()[server];
      if (seen && !seen->whole && names_handover_boot(holder, seen->boot)) {
        at->second.mark_whole(server, seen->boot);
      }
    }
  }
}

void LockView::recall(const GrantId& victim, std::size_t server, const Sighting& sighting) {
  observers_.try_emplace(victim, victim, states_.size()).first->second.recall(server, sighting);
}

// Of one server. Where it is the only one its record may be removed and made anew, with low
// ballots; but what it counts never falls, but while there is none.
bool LockView::is_older(const State& state, const State& than) const {
  // The count at ballot zero is a token floor, and a record may have been created below it.
  if (states_.size() == 1 && (!state.value || than.accepted == zero_ballot(epoch_))) {
    return false;
  }
  const std::uint64_t count = record_of(state).count;
  const std::uint64_t known = record_of(than).count;
  // A server that has pruned the record has gone back to ballot zero, but its promise has not.
  return states_.size() == 1 && count != known
             ? count < known
             : state.accepted < than.accepted && state.promised <= than.accepted;
}

// What this server holds lists the grant no longer, but a higher value does, so that the removal
// was never chosen, or one of the same fast ballot; or too few servers were seen to tell. The
// server is a witness all the same: it kept the heartbeats of a token that so few others followed.
bool LockView::may_be_overruled(std::size_t server, const State& state,
                                const GrantId& grant) const {
  if (record_of(state).count - count_of(grant.token) >= kPastBeatsMax) {
    return false;
  }
  std::size_t seen = 1;
  for (std::size_t other = 0; other < states_.size(); ++other) {
    const auto& known = states_[other];
    if (known && known->accepted >= state.accepted && record_of(*known).find(grant) != nullptr) {
      return true;
    }
    seen += known && other != server ? 1U : 0U;
  }
  return seen < majority(states_.size());
}

const State* LockView::newest() const {
  const State* newest = nullptr;
  for (const auto& state : states_) {
    if (state && (newest == nullptr || state->accepted > newest->accepted ||
                  (state->accepted == newest->accepted && state->accepted.fast != 0 &&
                   state->value != newest->value && is_likelier(*state, *newest)))) {
      newest = &*state;
    }
  }
  return newest;
}

const Record& LockView::record() const {
  static const Record kFree;
  const State* newest = this->newest();
  return newest != nullptr ? record_of(*newest) : kFree;
}

std::ptrdiff_t LockView::votes_for(const State& vote) const {
  return std::ranges::count_if(states_, [&](const auto& state) {
    return state && state->accepted == vote.accepted && state->value == vote.value;
  });
}

// Of two values of one fast ballot, the one that choose() would rather build on.
bool LockView::is_likelier(const State& a, const State& b) const {
  const auto for_a = votes_for(a);
  const auto for_b = votes_for(b);
  return for_a > for_b || (for_a == for_b && record_of(a).op < record_of(b).op);
}

bool LockView::any_lists_me() const {
  return std::ranges::any_of(states_, [this](const auto& state) {
    return state && record_of(*state).find(me_) != nullptr;
  });
}

FencingToken LockView::highest_token() const {
  const State* chosen = surely_chosen(states_);
  // The count at ballot zero is the token floor, which may be above this lock's tokens.
  const bool is_floor =
      chosen != nullptr && chosen->value && chosen->accepted == zero_ballot(epoch_);
  return chosen != nullptr && !is_floor ? make_token(epoch_, record_of(*chosen).count)
                                        : FencingToken{};
}

bool LockView::is_undecided() const {
  const State* newest = this->newest();
  if (newest == nullptr) {
    return false;
  }
  // A rival's attempt to decide the ballot may have reached a single server, which has missed all
  // later promises. If that server still responds, its value wins, and no prepare is needed.
  if (newest->accepted.fast == 0) {
    const auto ahead = std::ranges::count_if(states_, [newest](const auto& state) {
      return state && state->promised > newest->promised;
    });
    return std::cmp_greater_equal(ahead, majority(states_.size())) && votes_for(*newest) == 1 &&
           std::ranges::any_of(states_, [this](const auto& state) {
             return state && record_of(*state).find(me_) != nullptr;
           });
  }
  std::vector<State> known;
  for (const auto& state : states_) {
    if (state) {
      known.push_back(*state);
    }
  }
  Ballot parent = newest->accepted;
  parent.fast = 0;
  const bool can_decide = std::ranges::any_of(known, [&](const State& state) {
    return state.accepted == parent || record_of(state).find(me_) != nullptr;
  });
  return can_decide && !may_be_chosen(known, *newest, states_.size());
}

const Observer* LockView::observer_of(const Holder& holder) const {
  const auto at = observers_.find(GrantId{holder.token, holder.op});
  return holder.client == me_ || at == observers_.end() ? nullptr : &at->second;
}

ObservationTimes LockView::needed_for(const Record& record, const Holder& holder,
                                      Nanoseconds later) const {
  const Nanoseconds full = observation_time(holder.terms, true, drift_ppm_) + later;
  if (!holder.ticket || !keeps_heartbeats(record, holder.token, states_.size())) {
    return ObservationTimes{full, full};
  }
  Terms offer = holder.terms;
  offer.stop = {};  // No work begins under a handover before its claim.
  return ObservationTimes{full, observation_time(offer, false, drift_ppm_) + later};
}

bool LockView::shows_no_claim(const Record& record, FencingToken token) const {
  const Holder* holder = record.find(token);
  const Observer* observer = holder != nullptr && holder->ticket ? observer_of(*holder) : nullptr;
  if (observer == nullptr || !keeps_heartbeats(record, token, states_.size())) {
    return false;
  }
  std::size_t witnesses = 0;
  for (std::size_t server = 0; server < states_.size(); ++server) {
    const auto& seen = observer->sightings()[server];  // It may come from an earlier process.
    const auto& state = states_[server];
    if (seen && seen->whole && state && state->boot == seen->boot &&
        !state->beats.contains(token)) {
      ++witnesses;
    }
  }
  return witnesses >= majority(states_.size());
}

std::optional<EvictionBasis> LockView::dead_holder(const Record& record, Nanoseconds later,
                                                   Instant now) const {
  for (const Holder& holder : record.holders) {
    const Observer* observer = observer_of(holder);
    if (observer == nullptr) {
      continue;
    }
    if (auto basis = observer->ready(needed_for(record, holder, later), now)) {
      return basis;
    }
  }
  return std::nullopt;
}

std::optional<Nanoseconds> LockView::takeover_wait(const Record& record, Nanoseconds later,
                                                   Instant now) const {
  std::optional<Nanoseconds> shortest;
  for (const Holder& holder : record.holders) {
    const Observer* observer = observer_of(holder);
    const auto left = observer != nullptr
                          ? observer->wait_left(needed_for(record, holder, later), now)
                          : std::optional<Nanoseconds>{};
    if (left && (!shortest || *left < *shortest)) {
      shortest = left;
    }
  }
  return shortest;
}

}  // namespace dexlock
