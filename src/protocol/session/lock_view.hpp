// What one client knows of a lock by its servers' answers: the newest state of each server, and
// since when each server has shown the other holders without a new heartbeat.
//
// Invariants:  only a newer state of a server replaces the known one; a server that lists a holder
//              no longer is no witness against it, unless that removal may never have been chosen.
// Threads:     none; the owner serialises calls.      Never does: read a clock.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "protocol/lease/observer.hpp"
#include "protocol/lease/reservation_watch.hpp"
#include "protocol/paxos/message.hpp"

namespace dexlock {

// Returns false if so many grants have followed `token` that a server may have dropped its
// heartbeats, while an unchosen value on that server did not list it.
[[nodiscard]] bool keeps_heartbeats(const Record& record, FencingToken token, std::size_t servers);

class LockView {
 public:
  // Watches all holders but `me`. `drift_ppm`: of this machine's clocks.
  LockView(std::size_t servers, Epoch epoch, ClientId me, std::uint32_t drift_ppm);

  // Returns an empty view of other servers. Sightings of reservations stay valid there.
  [[nodiscard]] LockView for_members(std::size_t servers, Epoch epoch) const;

  void saw(std::size_t server, const State& state, Instant now);
  // From now on, every server's state counts as an observation of this grant.
  void observe(const GrantId& grant) { observers_.try_emplace(grant, grant, states_.size()); }
  void recall(const GrantId& victim, std::size_t server, const Sighting& sighting);
  // Returns false unless this is the sighting of a renewed reservation.
  bool recall(const TicketSighting& saved) { return reservations_.recall(saved); }

  [[nodiscard]] const ReservationWatch& reservations() const { return reservations_; }
  [[nodiscard]] const std::vector<std::optional<State>>& states() const { return states_; }
  [[nodiscard]] const std::map<GrantId, Observer>& observers() const { return observers_; }
  [[nodiscard]] const State* newest() const;   // null: no server has answered
  [[nodiscard]] const Record& record() const;  // the newest; none is as good as a free one
  // Returns true if any server has shown a record in which this client is a holder.
  [[nodiscard]] bool any_lists_me() const;
  // The highest token that a majority shows to have been granted.
  [[nodiscard]] FencingToken highest_token() const;
  // The newest value was voted for on a fast ballot and cannot be chosen there, and this client can
  // decide who gets the lock: it has a vote, or some server shows what was voted on
  // (protocol/paxos/choose.hpp). A ballot with a vote for this client also counts as undecided
  // while only one server has a newer value, and that server has fallen behind.
  [[nodiscard]] bool is_undecided() const;

  // The proof that a holder in `record` is dead, after a silence of the observation time and of
  // `later`; and how much longer that takes if nothing changes.
  [[nodiscard]] std::optional<EvictionBasis> dead_holder(const Record& record, Nanoseconds later,
                                                         Instant now) const;
  [[nodiscard]] std::optional<Nanoseconds> takeover_wait(const Record& record, Nanoseconds later,
                                                         Instant now) const;
  // Returns true if `token` is a handover that had not been claimed when this view was created.
  [[nodiscard]] bool shows_no_claim(const Record& record, FencingToken token) const;

 private:
  void learn_handover_boots();
  void watch_reservations(const Record& shown, Instant now);
  [[nodiscard]] bool is_older(const State& state, const State& than) const;
  [[nodiscard]] bool may_be_overruled(std::size_t server, const State& state,
                                      const GrantId& grant) const;
  [[nodiscard]] std::ptrdiff_t votes_for(const State& vote) const;
  [[nodiscard]] bool is_likelier(const State& a, const State& b) const;
  [[nodiscard]] const Observer* observer_of(const Holder& holder) const;
  [[nodiscard]] ObservationTimes needed_for(const Record& record, const Holder& holder,
                                            Nanoseconds later) const;

  Epoch epoch_;
  ClientId me_;
  std::uint32_t drift_ppm_;
  std::vector<std::optional<State>> states_;                   // by server
  std::vector<std::optional<EarliestSight>> earliest_sights_;  // as well
  std::map<GrantId, Observer> observers_;
  ReservationWatch reservations_;
};

}  // namespace dexlock
