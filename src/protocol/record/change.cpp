#include "protocol/record/change.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "base/invariant.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/annotations.hpp"
#include "protocol/record/job_client.hpp"
#include "protocol/record/job_schedule.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/record_text.hpp"
#include "protocol/record/reservation.hpp"
#include "protocol/record/run_log.hpp"

namespace dexlock {
namespace {

// Takes the entries that `gone` selects out of the record; true if there was one.
template <class Predicate>
bool remove_holders(Record& record, EndKind how, bool keep_unfenced, Predicate gone) {
  bool removed = false;
  const bool keep = keep_unfenced && is_unfenced(record.last);
  for (const Holder& holder : record.holders) {
    if (gone(holder)) {
      if (!keep) {
        record.last = Departed{holder.token, holder.client, how, false, holder.who};
      } else if (how != EndKind::released) {
        note_hidden_departure(record, holder, how);
      }
      removed = true;
    }
  }
  std::erase_if(record.holders, gone);
  if (record.holders.empty()) {
    record.capacity = 1;
  }
  return removed;
}

// Removes the handovers that `unused` selects, and records no departure for them.
template <class Predicate>
bool remove_offers(Record& record, Predicate unused) {
  const auto is_offer = [&](const Holder& holder) { return holder.ticket && unused(holder); };
  const bool removed = std::erase_if(record.holders, is_offer) > 0;
  if (record.holders.empty()) {
    record.capacity = 1;
  }
  return removed;
}

void remove_own_entries(Record& record, const AcquireSpec& spec) {
  const auto is_own = [&](const Holder& holder) { return holder.client == spec.claim.client; };
  remove_offers(record, is_own);
  remove_holders(record, EndKind::released, spec.keep_unfenced, is_own);
}

bool has_reservation(const Record& record, const AcquireSpec& spec) {
  return find_reservation(record, spec.reservation_key, spec.now) != nullptr;
}

std::optional<Declined> refusal(const Record& record, const AcquireSpec& spec) {
  if (record.gate.state != GateState::open) {
    return Declined::gate_closed;
  }
  if (!compatible(record, spec.claim) ||
      is_reserved_against(record, spec.claim, spec.reservation_key, spec.now)) {
    return Declined::held;
  }
  if (spec.claim.weight == 0 || spec.claim.capacity == 0) {
    return Declined::no_room;
  }
  if (record.count >= kTokenCountMax) {
    return Declined::used_up;
  }
  if (record.holders.size() >= std::min(spec.holders_max, kHoldersMax)) {
    return Declined::no_room;
  }
  return std::nullopt;
}

void grant(Record& record, const AcquireSpec& spec, std::optional<std::uint32_t> ticket) {
  const std::uint64_t before = record.count;
  ++record.count;
  INVARIANT(record.count > before);
  INVARIANT(record.count <= kTokenCountMax);
  if (spec.claim.mode == Mode::semaphore) {
    record.capacity = spec.claim.capacity;
  }
  record.holders.push_back(Holder{.token = make_token(spec.epoch, record.count),
                                  .client = spec.claim.client,
                                  .op = spec.op,
                                  .mode = spec.claim.mode,
                                  .weight = spec.claim.weight,
                                  .terms = spec.terms,
                                  .ticket = ticket,
                                  .who = spec.who,
                                  .later_fields = {}});
  if (spec.claim.mode == Mode::semaphore && has_reservation(record, spec)) {
    mark_with_key(record.holders.back(), spec.reservation_key);
  }
}

// Grants to as many of `chosen` as there is room for. If that makes one of them the only holder, it
// is its proposer who may have the next ballot.
std::optional<ProposerId> grant_to(Record& next, const std::vector<Ticket>& chosen, Epoch epoch,
                                   std::size_t holders_max) {
  const bool was_free = next.is_free();
  std::optional<ProposerId> only;
  for (const Ticket& heir : chosen) {
    const AcquireSpec as{.claim = heir.claim,
                         .op = inherited_op(heir),
                         .epoch = epoch,
                         .terms = heir.terms,
                         .who = heir.who,
                         .holders_max = holders_max};
    if (refusal(next, as)) {
      break;
    }
    Record more = next;
    grant(more, as, heir.refresh);
    if (!can_be_read_back(more)) {
      break;
    }
    next = std::move(more);
    only = heir.proposer;
  }
  return was_free && next.holders.size() == 1 ? only : std::nullopt;
}

// An absent record has no text of its own.
Record as_written(Record base, const OpId& op) {
  if (base.op.text.empty()) {
    base.op = op;
  }
  return base;
}

void add_outcome_of_holder(Record& record, const Holder& holder, const JobOutcome& outcome,
                           std::string_view command) {
  const bool is_stored = record.last_run && record.last_run->token == holder.token.value &&
                         record.last_run->outcome == storable_outcome(outcome);
  if (!is_stored && !is_other_command(record, command)) {
    log_outcome(record, holder, outcome);
    note_outcome(record, holder.token, outcome);
  }
}

template <class Predicate>
Change take_away(const Record& base, EndKind how, const ReleaseSpec& spec, Predicate gone) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  Record next = base;
  const bool had_offer = remove_offers(next, [&](const Holder& holder) {
    return how == EndKind::released && gone(holder) && spec.used_token &&
           holder.token != *spec.used_token;
  });
  if (!remove_holders(next, how, spec.keep_unfenced, gone) && !had_offer) {
    return Change::write(as_written(base, spec.op));
  }
  for (const Holder& holder : base.holders) {
    if (how != EndKind::released && gone(holder)) {
      log_lost_hold(next, holder, how, spec.now);
    }
  }
  // A client whose lock was taken away may have been handed it again, by a stale ticket.
  if (const Holder* holder = spec.outcome ? base.find(spec.outcome_token) : nullptr) {
    add_outcome_of_holder(next, *holder, *spec.outcome, spec.command);
  }
  if (spec.done) {
    note_done(next, {done_by_command(*spec.done, base, spec.command)});
  }
  return passed_on(std::move(next), spec);
}

Change grant_after_eviction(Record next, const Holder& victim, const AcquireSpec& spec,
                            std::vector<Ticket> waiting) {
  std::erase_if(waiting,
                [&](const Ticket& ticket) { return ticket.claim.client == victim.client; });
  Change granted = acquire_in_turn(next, spec, waiting);
  return granted.next ? granted : Change::write(std::move(next));
}

}  // namespace

Change Change::write_if_room(Record record) {
  return can_be_read_back(record) ? write(std::move(record)) : decline(Declined::no_room);
}

Change passed_on(Record next, const ReleaseSpec& spec) {
  Change change;
  next.op = spec.op;
  drop_expired_reservations(next, spec.now, spec.client);
  if (next.gate.state == GateState::open) {
    const auto waiting = without_done_jobs(admissible(next, spec.waiting, spec.now), next.done);
    change.heir = grant_to(next, heirs(next, waiting), spec.epoch, spec.holders_max);
  }
  change.next = std::move(next);
  return change;
}

bool is_unfenced(const std::optional<Departed>& departed) {
  return departed && departed->how != EndKind::released && !departed->fenced;
}

OpId inherited_op(const Ticket& ticket) {
  constexpr std::size_t kRefreshDigits = 8;
  std::string text = ticket.claim.client.text;
  text.resize(std::min(text.size(), kIdBytesMax - kRefreshDigits));
  return OpId{fmt::format("{}{:08x}", text, ticket.refresh & 0xffffffffU)};
}

Change acquire(const Record& base, const AcquireSpec& spec) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  const Holder* mine = base.find(spec.claim.client);
  const bool granted = mine != nullptr && mine->op == spec.op;
  if (granted || is_done(base, spec.job)) {
    return Change::write(base);
  }
  Record next = base;
  remove_own_entries(next, spec);
  drop_expired_reservations(next, spec.now, spec.claim);
  if (const auto why = refusal(next, spec)) {
    return Change::decline(*why);
  }
  grant(next, spec, std::nullopt);
  next.op = spec.op;
  return can_be_read_back(next) ? Change{.next = std::move(next)}
                                : Change::decline(Declined::no_room);
}

Change release(const Record& base, ReleaseSpec spec) {
  std::erase_if(spec.waiting,
                [&](const Ticket& ticket) { return ticket.claim.client == spec.client; });
  return take_away(base, EndKind::released, spec, [&](const Holder& holder) {
    return holder.client == spec.client && (!spec.token || holder.token == *spec.token);
  });
}

Change break_holder(const Record& base, FencingToken token, const ReleaseSpec& spec) {
  if (base.op.text.empty()) {
    return Change::decline(Declined::not_held);  // nobody has ever had this lock
  }
  return take_away(base, EndKind::broken, spec,
                   [&](const Holder& holder) { return holder.token == token; });
}

Change hold(const Record& base, const std::string& note, const OpId& op) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (base.gate.state == GateState::moved || is_arriving(base.gate)) {
    return Change::decline(Declined::gate_closed);
  }
  const Gate gate{.state = GateState::hold, .note = note};
  if (base.gate == gate) {
    return Change::write(base);
  }
  Record next = base;
  next.gate = gate;
  next.op = op;
  return Change::write_if_room(std::move(next));
}

Change lift(const Record& base, const ReleaseSpec& spec, Lift which) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (base.gate.state == GateState::moved || (is_arriving(base.gate) && which != Lift::arrived)) {
    return Change::decline(Declined::gate_closed);
  }
  if (base.gate.state == GateState::open) {
    return Change::write(as_written(base, spec.op));
  }
  Record next = base;
  next.gate = {};
  return passed_on(std::move(next), spec);
}

Change hand_over(const Record& base, const std::optional<ClientId>& heir, ReleaseSpec spec) {
  const auto is_heir = [&](const Ticket& ticket) { return ticket.claim.client == heir; };
  if (heir) {
    const auto at = std::ranges::find_if(spec.waiting, is_heir);
    if (at != spec.waiting.end()) {
      std::rotate(spec.waiting.begin(), at, std::next(at));
    }
  }
  Change change = release(base, spec);
  if (!change.next) {
    return change;
  }
  const bool held = base.find(spec.client) != nullptr;
  const bool granted =
      change.next->count > base.count && (!heir || change.next->find(*heir) != nullptr);
  return held && granted ? change : Change::decline(held ? Declined::held : Declined::not_held);
}

bool has_plain_release(const Record& base, FencingToken token) {
  return base.version <= kRecordVersion && base.holders.size() == 1 && base.find(token) != nullptr;
}

OpId plain_release_op(FencingToken token) { return OpId{"release" + std::to_string(token.value)}; }

Change plain_release(const Record& base, FencingToken token) {
  if (!has_plain_release(base, token)) {
    return Change::decline(base.version > kRecordVersion ? Declined::too_new : Declined::not_held);
  }
  Record next = base;
  remove_holders(next, EndKind::released, false, [](const Holder&) { return true; });
  next.op = plain_release_op(token);
  return {.next = std::move(next)};
}

Change acquire_in_turn(const Record& base, const AcquireSpec& spec,
                       const std::vector<Ticket>& waiting) {
  const auto same_client = [&](const Ticket& ticket) {
    return ticket.claim.client == spec.claim.client;
  };
  const auto mine = std::ranges::find_if(waiting, same_client);
  const std::vector<Ticket> seniors =
      without_done_jobs(admissible(base, {waiting.begin(), mine}, spec.now), base.done);
  const Holder* own = base.find(spec.claim.client);
  const bool inherited = own != nullptr && own->ticket;
  // Only one client runs a job, so passing this grant on to a rival for it would only use a token.
  const bool only_has_rivals = own != nullptr && own->op == spec.op && !spec.job.empty() &&
                               std::ranges::all_of(seniors, [&](const Ticket& senior) {
                                 return has_job_key(senior.claim.client, spec.job);
                               });
  if (seniors.empty() || base.version > kRecordVersion || base.gate.state != GateState::open ||
      inherited || only_has_rivals || has_reservation(base, spec)) {
    return acquire(base, spec);
  }
  // Another grant of its own it does not rely on, or it would not ask: a vote of a fast ballot,
  // which asks nobody who waits.
  Record next = base;
  next.op = spec.op;  // first of all: an absent record has no text to which a holder could be added
  remove_own_entries(next, spec);
  drop_expired_reservations(next, spec.now, spec.claim);
  Change change;
  change.heir = grant_to(next, heirs(next, seniors), spec.epoch, spec.holders_max);
  const bool handed_over = next.count > base.count;
  const bool all_served = next.count == base.count + seniors.size();
  if (!all_served && !handed_over && own == nullptr) {
    return Change::decline(
        Declined::held);  // a senior is not compatible with the holders: it is next
  }
  if (all_served) {
    if (Change with_me = acquire(next, spec); with_me.next) {
      return with_me;
    }
  }
  change.next = std::move(next);
  return change;
}

Change acquire_unless_waited_for(const Record& base, const AcquireSpec& spec,
                                 const std::vector<Ticket>& waiting) {
  const bool joins =
      !base.is_free() && base.find(spec.claim.client) == nullptr && !has_reservation(base, spec);
  const bool waited_for =
      std::ranges::any_of(admissible(base, waiting, spec.now),
                          [&](const Ticket& ticket) { return !compatible(base, ticket.claim); });
  return joins && waited_for ? Change::decline(Declined::held) : acquire(base, spec);
}

Change evict(const Record& base, const GrantId& victim, const AcquireSpec& spec,
             const std::vector<Ticket>& waiting) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  const Holder* evicted = base.find(victim);
  if (evicted == nullptr) {
    return acquire_in_turn(base, spec, waiting);
  }
  Record next = base;
  remove_holders(next, EndKind::expired, spec.keep_unfenced,
                 [&](const Holder& holder) { return holder.token == victim.token; });
  next.op = spec.op;
  log_lost_hold(next, *evicted, EndKind::expired, spec.now);
  return grant_after_eviction(std::move(next), *evicted, spec, waiting);
}

void expire_holder(Record& record, const Holder& holder, WallTime now) {
  remove_holders(record, EndKind::expired, true,
                 [&](const Holder& listed) { return listed.token == holder.token; });
  log_lost_hold(record, holder, EndKind::expired, now);
}

Change evict_offer(const Record& base, const GrantId& victim, const AcquireSpec& spec,
                   const std::vector<Ticket>& waiting) {
  const Holder* offer = base.find(victim);
  if (base.version > kRecordVersion || offer == nullptr || !offer->ticket) {
    return evict(base, victim, spec, waiting);
  }
  Record next = base;
  remove_offers(next, [&](const Holder& holder) { return holder.token == victim.token; });
  next.op = spec.op;
  return grant_after_eviction(std::move(next), *offer, spec, waiting);
}

Change confirm(const Record& base, const ClientId& client, FencingToken token) {
  const Holder* mine = base.find(token);
  if (mine == nullptr || mine->client != client) {
    return Change::decline(Declined::not_held);
  }
  return Change::write(base);
}

Change store_value(const Record& base, const ClientId& client, FencingToken token,
                   const std::string& text, const OpId& op) {
  Change change = confirm(base, client, token);
  if (!change.next) {
    return change;
  }
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  change.next->op = op;
  change.next->data = text;
  change.next->data_token = token;
  return !can_be_read_back(*change.next) ? Change::decline(Declined::no_room) : change;
}

Change store_outcome(const Record& base, FencingToken token, const JobOutcome& outcome,
                     std::string_view command, const OpId& op) {
  const Holder* holder = base.find(token);
  if (holder == nullptr || base.version > kRecordVersion) {
    return Change::decline(holder == nullptr ? Declined::not_held : Declined::too_new);
  }
  Record next = base;
  next.op = op;
  add_outcome_of_holder(next, *holder, outcome, command);
  return Change::write_if_room(std::move(next));
}

Change mark_fenced(const Record& base, const ClientId& client, FencingToken token,
                   FencingToken fenced, const OpId& op) {
  Change change = confirm(base, client, token);
  if (!change.next || base.version > kRecordVersion) {
    return change.next ? Change::decline(Declined::too_new) : change;
  }
  change.next->op = op;
  if (change.next->last && change.next->last->token == fenced) {
    change.next->last->fenced = true;
  }
  return change;
}

}  // namespace dexlock
