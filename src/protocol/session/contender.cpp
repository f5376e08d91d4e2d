#include "protocol/session/contender.hpp"

#include <algorithm>
#include <utility>

#include "base/invariant.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/reservation.hpp"

namespace dexlock {
namespace {

// Returns true if a majority confirms that `state` has the latest request of a newer job, or that
// there is none. That can be known even if too few servers answer to confirm the whole record.
bool confirms_newer_job(const std::vector<std::optional<State>>& states, const State& state) {
  const auto agrees = [&](const std::optional<State>& other) {
    if (!other || !record_of(state).newer) {
      return other && !record_of(*other).newer;
    }
    return !other->copied && other->accepted == state.accepted && other->value == state.value;
  };
  return std::cmp_greater_equal(std::ranges::count_if(states, agrees), majority(states.size()));
}

}  // namespace

Contender::Contender(SessionSetup setup)
    : setup_(std::move(setup)),
      view_(setup_.servers, setup_.epoch, setup_.claim.client, setup_.drift_ppm),
      place_(setup_) {
  INVARIANT(is_id_text(setup_.claim.client.text));
  INVARIANT(setup_.terms.lease.count() > 0);
}

std::optional<Post> Contender::disable_queue() {
  return std::exchange(setup_.queues, false) ? place_.disable() : std::nullopt;
}

std::optional<Post> Contender::ignore_waiters() {
  setup_.queues = setup_.takes_turns = false;
  place_.stop_taking_turns();
  return place_.disable();
}

std::optional<Post> Contender::follow(std::size_t servers, Epoch epoch, Instant now) {
  INVARIANT(epoch >= setup_.epoch);
  setup_.servers = servers;
  setup_.epoch = epoch;
  view_ = view_.for_members(servers, epoch);
  return place_.follow(servers, now);
}

bool Contender::is_from_former_member(const ReceivedReply& reply) const {
  const Answer* answer = reply.answer();
  return reply.server >= setup_.servers ||
         (answer != nullptr && answer->state.promised.epoch != setup_.epoch.value);
}

void Contender::note(const ReceivedReply& reply, Instant now) {
  if (const Answer* answer = reply.answer()) {
    place_.saw(reply.server, answer->state, view_, now);
    view_.saw(reply.server, answer->state, now);
    if (setup_.replaceable && !newer_job_ && confirms_newer_job(view_.states(), answer->state)) {
      note_newer_job(record_of(answer->state));
    }
  }
}

bool Contender::note_newer_job(const Record& record) {
  const OpId latest = record.newer ? record.newer->op : OpId{};
  const std::optional<OpId> known = std::exchange(newer_job_, latest);
  return record.newer && known && *known != latest;
}

std::vector<TicketSighting> Contender::tickets_seen() const {
  std::vector<TicketSighting> seen = place_.sightings();
  view_.reservations().append_sightings(seen);
  return seen;
}

void Contender::recall(const TicketSighting& sighting) {
  if (!view_.recall(sighting)) {
    place_.recall(sighting);
  }
}

bool Contender::is_blocked_by(const Record& record) const {
  return !compatible(record, setup_.claim) ||
         (!record.reservations.empty() &&
          is_reserved_against(without_lapsed_reservations(record), setup_.claim,
                              setup_.reservation_key, wall_time_));
}

bool Contender::is_kept_out(const Record& record) const {
  return dexlock::is_kept_out(without_lapsed_reservations({.reservations = record.reservations}),
                              setup_.claim, setup_.reservation_key, wall_time_);
}

bool Contender::has_reservation() const {
  return !setup_.reservation_key.empty() &&
         find_reservation(view_.record(), setup_.reservation_key, wall_time_) != nullptr;
}

Record Contender::without_lapsed_reservations(Record record) const {
  const ReservationWatch& watch = view_.reservations();
  return watch.without_lapsed(std::move(record), setup_.reservation_key, wall_time_,
                              watch.last_sight());
}

std::size_t Contender::rank() const { return has_reservation() ? 0 : place_.rank(view_.record()); }

bool Contender::may_acquire(Nanoseconds delay, Instant now) const {
  const Record& record = view_.record();
  return view_.newest() != nullptr && !is_kept_out(record) &&
         (!is_blocked_by(record) || view_.dead_holder(record, delay, now));
}

}  // namespace dexlock
