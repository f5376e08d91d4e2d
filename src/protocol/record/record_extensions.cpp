#include "protocol/record/record_extensions.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/escape.hpp"
#include "base/fields.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/part_reader.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kLastRunField = "run=";
constexpr std::string_view kReservationsField = "res=";
constexpr std::string_view kRenewalWord = " renewed/";
constexpr std::size_t kGrantBytesMax = 768;

// Older versions take this text for a lock that is being migrated to their servers.
const Gate& reserved_gate() {
  static const Gate kGate{
      GateState::hold,
      "moving here, from group (none): this lock is reserved; upgrade dex-lock to see by whom"};
  return kGate;
}

// Versions 0.3.0 to 0.5.0 reject a ninth part, and would keep a separate field after ending its
// reservation. They preserve the description for exactly as long as it applies.
std::string stored_description(const Reservation& reservation) {
  std::string text = reservation.who;
  if (const auto& renewal = reservation.renewal) {
    append(text, kRenewalWord, renewal->length.count(), '/', renewal->fixed_end.count(), '/',
           renewal->mark);
  }
  return text;
}

// Removes the renewal from the end of `who`, if it has a valid one.
std::optional<ReservationRenewal> take_renewal(std::string& who) {
  constexpr std::size_t kParts = 3;
  const auto at = who.rfind(kRenewalWord);
  const auto parts =
      at == std::string::npos
          ? std::nullopt
          : split_fields(std::string_view(who).substr(at + kRenewalWord.size()), '/', kParts);
  if (!parts || parts->size() != kParts) {
    return std::nullopt;
  }
  const auto length = parse_ms((*parts)[0]);
  const auto fixed_end = parse_wall_time((*parts)[1]);
  std::string mark((*parts)[2]);
  if (!length || length->count() == 0 || !fixed_end || mark.size() != kRenewalMarkDigits ||
      !is_id_text(mark)) {
    return std::nullopt;
  }
  who.resize(at);
  return ReservationRenewal{.length = *length, .fixed_end = *fixed_end, .mark = std::move(mark)};
}

std::optional<Reservation> parse_reservation(std::string_view text) {
  PartReader parts(text, ':');
  Reservation one{
      .key = parts.free_text(kReservationKeyBytesMax),
      .mode = parts.next(kModeWords),
      .weight = parts.small(),
      .capacity = parts.small(),
      .since = parts.next(parse_wall_time),
      .until = parts.skip("-:") ? std::nullopt : std::optional(parts.next(parse_wall_time)),
      .who = parts.free_text(kWhoBytesMax),
      .note = parts.free_text(kNoteBytesMax)};
  one.renewal = one.until ? take_renewal(one.who) : std::nullopt;
  return parts.is_done() && !one.key.empty() ? std::optional(std::move(one)) : std::nullopt;
}

bool read_reservations(std::string_view text, Record& record) {
  const auto entries = split_fields(text, ',', 1 + kReservationsMax);
  Gate gate;
  if (!entries || entries->size() < 2 ||
      (entries->front() != "open" && !parse_gate(entries->front(), gate))) {
    return false;
  }
  std::vector<Reservation> reservations;
  for (std::size_t at = 1; at < entries->size(); ++at) {
    auto one = parse_reservation((*entries)[at]);
    if (!one || std::ranges::count(reservations, one->key, &Reservation::key) > 0) {
      return false;
    }
    reservations.push_back(std::move(*one));
  }
  record.gate = std::move(gate);
  record.reservations = std::move(reservations);
  return true;
}

void append_optional_time(std::string& out, const std::optional<WallTime>& time) {
  time ? append(out, time->count()) : append(out, '-');
}

// Returns the value of the first later field, if that has this name.
std::optional<std::string_view> first_later_field(const Record& record, std::string_view name) {
  if (record.later_fields.empty() || !record.later_fields.front().starts_with(name)) {
    return std::nullopt;
  }
  return std::string_view(record.later_fields.front()).substr(name.size());
}

}  // namespace

const Gate& gate_as_written(const Record& record) {
  return record.reservations.empty() ? record.gate : reserved_gate();
}

void append_extensions(std::string& out, const Record& record) {
  if (const auto& run = record.last_run) {
    append(out, ';', kLastRunField);
    append_last_job(out, *run);
  }
  if (record.reservations.empty()) {
    return;
  }
  append(out, ';', kReservationsField);
  record.gate.state == GateState::open ? append(out, "open") : append_gate(out, record.gate);
  for (const Reservation& one : record.reservations) {
    append(out, ',', Escaped{one.key}, ':', kModeWords[one.mode], ':', one.weight, ':',
           one.capacity, ':', one.since.count(), ':');
    append_optional_time(out, one.until);
    append(out, ':', Escaped{stored_description(one)}, ':', Escaped{one.note});
  }
}

void read_extensions(Record& record) {
  if (const auto text = first_later_field(record, kLastRunField)) {
    record.last_run = parse_last_job(*text);
    if (record.last_run) {
      record.later_fields.erase(record.later_fields.begin());
    }
  }
  if (const auto text = first_later_field(record, kReservationsField);
      text && record.gate == reserved_gate() && read_reservations(*text, record)) {
    record.later_fields.erase(record.later_fields.begin());
  }
  if (!record.later_fields.empty()) {
    set_extra_texts(record, std::exchange(record.later_fields, {}));
  }
}

void drop_cancelled_reservations(Record& record) {
  auto texts = extra_texts(record);
  erase_later_value(texts, kReservationsField);
  set_extra_texts(record, std::move(texts));
}

bool has_room_for_grant(const Record& record) {
  return record_text(record).size() + kGrantBytesMax <= kRecordBytesMax;
}

}  // namespace dexlock
