#include "protocol/record/reservation.hpp"

#include <algorithm>
#include <utility>

#include "base/digest.hpp"
#include "base/escape.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/record_extensions.hpp"

namespace dexlock {
namespace {

// Every entry counts, if a later version has marked the holder with several keys.
bool is_marked_with_key(const Holder& holder, std::string_view key) {
  const std::string mark = std::string(ReservationKeyFormat::kName) + escape_text(key);
  return std::ranges::count(holder.reserved_as.entries(), mark, &PlacedText::text) > 0;
}

// Returns the permits that other clients hold. With a key, it counts only those under that key.
std::uint64_t permits_held(const Record& record, const ClientId& except,
                           std::optional<std::string_view> key) {
  std::uint64_t sum = 0;
  for (const Holder& holder : record.holders) {
    if (holder.client != except && (!key || is_marked_with_key(holder, *key))) {
      sum += holder.weight;
    }
  }
  return sum;
}

bool has_claim(const Reservation& reservation, Mode mode, std::uint32_t weight,
               std::uint32_t capacity) {
  return reservation.mode == mode && reservation.weight == weight &&
         reservation.capacity == capacity;
}

// A migration copies the reservations as soon as the old lock has no holder. They must not change
// from then on, or a slow second mover could overwrite a newer copy.
std::optional<Declined> why_unchangeable(const Record& record) {
  if (record.version > kRecordVersion) {
    return Declined::too_new;
  }
  if (is_state_in_transit(record)) {
    return Declined::gate_closed;
  }
  return std::nullopt;
}

template <class Predicate>
void drop_expired_unless(Record& record, WallTime now, Predicate is_spared) {
  std::erase_if(record.reservations,
                [&](const Reservation& one) { return one.has_expired(now) && !is_spared(one); });
  if (record.gate.state == GateState::open) {
    drop_cancelled_reservations(record);
  }
}

// The mark depends on all earlier renewals. If a delayed renewal is applied a second time, after a
// later one, it therefore does not restore a mark that a client has already been watching.
std::string next_renewal_mark(const std::string& previous, const OpId& op) {
  return sha256_hex(previous + '/' + std::string(op.text)).substr(0, kRenewalMarkDigits);
}

// Returns the renewal that keeps the promises of both reservations.
std::optional<ReservationRenewal> joint_renewal(const Reservation& old, const Reservation& wanted) {
  if (!old.until || !wanted.until || (!old.renewal && !wanted.renewal)) {
    return std::nullopt;
  }
  ReservationRenewal joint = old.renewal.value_or(ReservationRenewal{.fixed_end = *old.until});
  if (wanted.renewal) {
    joint.length = std::max(joint.length, wanted.renewal->length);
  } else {
    joint.fixed_end = std::max(joint.fixed_end, *wanted.until);
  }
  return joint;
}

}  // namespace

std::string reserve_suffix_for(const std::string& key, bool is_pool) {
  constexpr std::size_t kHashDigits = 7;
  const std::string mark(kReserveIdMark);
  const std::string hash = sha256_hex(key).substr(0, kHashDigits);
  return is_pool ? mark + hash : hash + mark;
}

bool is_reserving_as(const ClientId& client, const std::string& key) {
  const std::string_view id(client.text);
  return id.contains(kReserveIdMark) && (id.ends_with(reserve_suffix_for(key, false)) ||
                                         id.ends_with(reserve_suffix_for(key, true)));
}

const Reservation* find_reservation(const Record& record, std::string_view key, WallTime now) {
  const auto found = std::ranges::find(record.reservations, key, &Reservation::key);
  return found == record.reservations.end() || found->has_expired(now) ? nullptr : &*found;
}

bool is_reserved_against(const Record& record, const Claim& claim, std::string_view key,
                         WallTime now) {
  bool has_other_keys = false;
  std::uint64_t unused = 0;
  for (const Reservation& reservation : record.reservations) {
    if (reservation.has_expired(now)) {
      continue;
    }
    const bool is_own = reservation.key == key;
    if (!is_own && (claim.mode == Mode::exclusive || reservation.mode != claim.mode ||
                    reservation.capacity != claim.capacity)) {
      return true;
    }
    has_other_keys = has_other_keys || !is_own;
    const std::uint64_t used =
        permits_held(record, claim.client, reservation.key) + (is_own ? claim.weight : 0);
    unused += reservation.weight - std::min<std::uint64_t>(used, reservation.weight);
  }
  return has_other_keys && claim.mode == Mode::semaphore &&
         permits_held(record, claim.client, std::nullopt) + claim.weight + unused > claim.capacity;
}

bool is_kept_out(const Record& record, const Claim& claim, std::string_view key, WallTime now) {
  return !record.reservations.empty() &&
         is_reserved_against(Record{.reservations = record.reservations}, claim, key, now);
}

std::vector<Ticket> admissible(const Record& record, std::vector<Ticket> waiting, WallTime now) {
  std::erase_if(waiting,
                [&](const Ticket& one) { return is_kept_out(record, one.claim, "", now); });
  return waiting;
}

void drop_expired_reservations(Record& record, WallTime now) {
  drop_expired_unless(record, now, [](const Reservation&) { return false; });
}

// A reservation with another claim may not fit together with the new holder.
void drop_expired_reservations(Record& record, WallTime now, const Claim& acquiring) {
  drop_expired_unless(record, now, [&](const Reservation& one) {
    return is_reserving_as(acquiring.client, one.key) &&
           has_claim(one, acquiring.mode, acquiring.weight, acquiring.capacity);
  });
}

void drop_expired_reservations(Record& record, WallTime now, const ClientId& releasing) {
  drop_expired_unless(record, now,
                      [&](const Reservation& one) { return is_reserving_as(releasing, one.key); });
}

std::optional<std::string> ReservationKeyFormat::parse(std::string_view text) {
  return unescape_text(text);
}

std::string ReservationKeyFormat::print(const std::string& value) { return escape_text(value); }

void mark_with_key(Holder& holder, std::string_view key) {
  set_extra(holder, &Holder::reserved_as, std::string(key));
}

Change reserve(const Record& base, Reservation wanted, std::optional<FencingToken> token,
               const ReleaseSpec& spec) {
  if (const auto why = why_unchangeable(base)) {
    return Change::decline(*why);
  }
  Record next = base;
  drop_expired_reservations(next, spec.now);
  const auto old = std::ranges::find(next.reservations, wanted.key, &Reservation::key);
  const bool exists = old != next.reservations.end();
  const Holder* holder = token ? base.find(*token) : nullptr;
  if (exists && !has_claim(*old, wanted.mode, wanted.weight, wanted.capacity)) {
    return Change::decline(Declined::held);
  }
  if (!exists &&
      (holder == nullptr || !has_claim(wanted, holder->mode, holder->weight, base.capacity))) {
    return Change::decline(Declined::not_held);
  }
  const bool renews = wanted.renewal.has_value();
  if (exists) {
    wanted.renewal = joint_renewal(*old, wanted);
  }
  if (wanted.renewal && renews) {
    wanted.renewal->mark = next_renewal_mark(wanted.renewal->mark, spec.op);
  }
  while (wanted.renewal && escaped_size(wanted.who) > kRenewedWhoBytesMax) {
    wanted.who.pop_back();
  }
  if (exists) {
    wanted.since = old->since;
    wanted.until = old->until && wanted.until ? std::max(old->until, wanted.until) : std::nullopt;
    wanted.note = wanted.note.empty() ? old->note : wanted.note;
    *old = std::move(wanted);
  } else {
    next.reservations.push_back(std::move(wanted));
  }
  drop_cancelled_reservations(next);
  next.op = spec.op;
  return next.reservations.size() <= kReservationsMax && has_room_for_grant(next)
             ? Change::write_if_room(std::move(next))
             : Change::decline(Declined::no_room);
}

Change unreserve(const Record& base, const std::vector<std::string>& keys,
                 const ReleaseSpec& spec) {
  if (const auto why = why_unchangeable(base)) {
    return Change::decline(*why);
  }
  Record next = base;
  const auto ends = [&keys](const Reservation& one) {
    return std::ranges::count(keys, one.key) > 0;
  };
  if (std::erase_if(next.reservations, ends) > 0) {
    return passed_on(std::move(next), spec);
  }
  // Writing the record back settles an earlier attempt that only a minority has accepted.
  return base.op.text.empty() ? Change::decline(Declined::not_held) : Change::write(base);
}

}  // namespace dexlock
