#include "protocol/record/record_text.hpp"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "base/byte_set.hpp"
#include "base/escape.hpp"
#include "base/fields.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/record_extensions.hpp"
#include "protocol/record/record_fields.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kHolderFields = 11;
constexpr std::size_t kFieldsMax = 64;

// What a newer version may add keeps to the bytes of records, so that it can stand in any shell's
// variable.
bool is_later_field(std::string_view text) {
  static constexpr ByteSet kFieldAlphabet(kLettersAndDigits, "._@/+-%:,=");
  return !text.empty() && kFieldAlphabet.has_all(text);
}

// Those behind the first `known` parts; nothing if one may not stand in a record.
std::optional<std::vector<std::string>> later_parts(const Fields& parts, std::size_t known) {
  std::vector<std::string> later(parts.begin() + known, parts.end());
  return std::ranges::all_of(later, is_later_field) ? std::optional(std::move(later))
                                                    : std::nullopt;
}

void append_later(std::string& out, const std::vector<std::string>& parts) {
  for (const std::string& part : parts) {
    append(out, ':', part);
  }
}

void append_holder(std::string& out, const Holder& holder) {
  const Terms& terms = holder.terms;
  append(out, holder.token.value, ':', holder.client.text, ':', holder.op.text, ':',
         kModeWords[holder.mode], ':', holder.weight, ':', terms.lease.count(), ':',
         terms.stop.count(), ':', terms.claim.count(), ':', terms.drift_ppm, ':');
  if (holder.ticket) {
    append(out, *holder.ticket);
  } else {
    append(out, "own");
  }
  append(out, ':', Escaped{holder.who});
  append_later(out, extra_texts(holder));
}

[[gnu::flatten]] std::optional<Holder> parse_holder(std::string_view text) {
  const auto parts = split_fields(text, ':', kFieldsMax);
  if (!parts || parts->size() < kHolderFields) {
    return std::nullopt;
  }
  const auto& p = *parts;
  const auto token = parse_number(p[0], std::numeric_limits<std::int64_t>::max());
  const auto mode = kModeWords(p[3]);
  const auto weight = parse_number(p[4], kSmallNumberMax);
  const auto terms = parse_terms(p[5], p[6], p[7], p[8]);
  auto who = parse_free_text(p[10], kWhoBytesMax);
  auto later = later_parts(p, kHolderFields);
  Holder holder{.client = {p[1]}, .op = {p[2]}};
  if (!token || *token == 0 || !is_id_text(holder.client.text) || !is_id_text(holder.op.text) ||
      !mode || !weight || !terms || !who || !later) {
    return std::nullopt;
  }
  if (p[9] != "own") {
    const auto ticket = parse_number(p[9], kSmallNumberMax);
    if (!ticket) {
      return std::nullopt;
    }
    holder.ticket = static_cast<std::uint32_t>(*ticket);
  }
  holder.token = FencingToken{*token};
  holder.mode = *mode;
  holder.weight = static_cast<std::uint32_t>(*weight);
  holder.terms = *terms;
  holder.who = std::move(*who);
  if (!later->empty()) {
    set_extra_texts(holder, std::move(*later));
  }
  return holder;
}

bool parse_holders(std::string_view text, std::vector<Holder>& holders) {
  const auto parts = split_fields(text, ',', kHoldersMax);
  if (!parts || !holders.empty()) {
    return false;
  }
  for (const std::string_view part : *parts) {
    auto holder = parse_holder(part);
    if (!holder) {
      return false;
    }
    for (const Holder& other : holders) {
      if (other.token == holder->token || other.mode != holder->mode) {
        return false;
      }
    }
    holders.push_back(std::move(*holder));
  }
  return true;
}

[[gnu::flatten]] std::optional<Departed> parse_departed(std::string_view text) {
  const auto parts = split_fields(text, ':', 5);
  if (!parts || parts->size() != 5) {
    return std::nullopt;
  }
  const auto& p = *parts;
  const auto token = parse_number(p[0], std::numeric_limits<std::int64_t>::max());
  const auto how = kEndWords(p[2]);
  const auto fenced = parse_number(p[3], 1);
  auto who = parse_free_text(p[4], kWhoBytesMax);
  Departed departed{.client = {p[1]}};
  if (!token || !how || !fenced || !who || !is_id_text(departed.client.text)) {
    return std::nullopt;
  }
  departed.token = FencingToken{*token};
  departed.how = *how;
  departed.fenced = *fenced == 1;
  departed.who = std::move(*who);
  return departed;
}

constexpr std::string_view kOtherCommandPart = "other=1";

std::optional<DoneJob> parse_job(std::string_view text) {
  constexpr std::size_t kParts = 4;
  const auto parts = split_fields(text, ':', kFieldsMax);
  if (!parts || parts->size() < kParts) {
    return std::nullopt;
  }
  const auto& p = *parts;
  const auto key = parse_free_text(p[0], kJobKeyBytesMax);
  const auto token = parse_number(p[1], std::numeric_limits<std::int64_t>::max());
  const auto at = parse_number(p[2], std::numeric_limits<std::int64_t>::max());
  const auto who = parse_free_text(p[3], kWhoBytesMax);
  const bool is_other = p.size() > kParts && p[kParts] == kOtherCommandPart;
  const auto later = later_parts(p, is_other ? kParts + 1 : kParts);
  if (!key || key->empty() || !token || !at || !who || !later) {
    return std::nullopt;
  }
  return DoneJob{.key = *key,
                 .token = FencingToken{*token},
                 .at = *at,
                 .who = *who,
                 .later_fields = *later,
                 .is_other_command = is_other};
}

bool parse_done(std::string_view text, std::vector<DoneJob>& done) {
  const auto jobs = split_fields(text, ',', kDoneJobsMax);
  for (const std::string_view job : jobs.value_or(Fields())) {
    if (auto read = parse_job(job)) {
      done.push_back(std::move(*read));
    } else {
      return false;
    }
  }
  return jobs.has_value();
}

std::optional<Plea> parse_plea(std::string_view text) {
  constexpr std::size_t kParts = 5;
  const auto parts = split_fields(text, ':', kFieldsMax);
  if (!parts || parts->size() < kParts) {
    return std::nullopt;
  }
  const auto& p = *parts;
  OpId op{p[0]};
  const auto token = parse_number(p[1], std::numeric_limits<std::int64_t>::max());
  const auto who = parse_free_text(p[2], kWhoBytesMax);
  const auto message = parse_free_text(p[3], kNoteBytesMax);
  const auto answer = parse_free_text(p[4], kNoteBytesMax);
  const auto later = later_parts(p, kParts);
  if (!is_id_text(op.text) || !token || !who || !message || !answer || !later) {
    return std::nullopt;
  }
  Plea plea{
      .op = op, .token = FencingToken{*token}, .who = *who, .message = *message, .answer = *answer};
  set_extra_texts(plea, *later);
  return plea;
}

void append_plea(std::string& out, std::string_view key, const Boxed<Plea>& plea) {
  if (plea) {
    append(out, key, plea->op.text, ':', plea->token.value, ':', Escaped{plea->who}, ':',
           Escaped{plea->message}, ':', Escaped{plea->answer});
    append_later(out, extra_texts(*plea));
  }
}

// The known fields behind the first three, in their order.
constexpr std::array<std::string_view, 10> kKeys{"cap", "h",  "l",    "g",    "note",
                                                 "d",   "dt", "done", "plea", "newer"};

bool parse_value(std::string_view key, std::string_view value, Record& record) {
  if (key == "cap") {
    const auto number = parse_number(value, kSmallNumberMax);
    record.capacity = static_cast<std::uint32_t>(number.value_or(0));
    return number.has_value() && *number > 1;
  }
  if (key == "h") {
    return parse_holders(value, record.holders);
  }
  if (key == "l") {
    record.last = parse_departed(value);
    return record.last.has_value();
  }
  if (key == "g") {
    return parse_gate(value, record.gate);
  }
  if (key == "dt") {
    const auto number = parse_number(value, std::numeric_limits<std::int64_t>::max());
    record.data_token.value = number.value_or(0);
    return record.data_token.value != 0;
  }
  if (key == "done") {
    return parse_done(value, record.done);
  }
  if (key == "plea" || key == "newer") {
    auto& plea = key == "plea" ? record.plea : record.newer;
    plea = parse_plea(value);
    return plea.has_value();
  }
  const auto text = parse_free_text(value, key == "d" ? kDataBytesMax : kNoteBytesMax);
  (key == "d" ? record.data : record.note) = text.value_or("");
  return text.has_value() && !text->empty();
}

// One `key=value` field. False for a known key with a bad value, or not in its place: one record
// has one text. `place` is that of the next one that may come. Unknown ones are kept, at the end.
bool parse_field(std::string_view field, std::size_t& place, Record& record) {
  const auto at = field.find('=');
  const std::string_view key = field.substr(0, at);
  const std::string_view value = at == std::string_view::npos ? "" : field.substr(at + 1);
  const auto known = std::ranges::find(kKeys, key);
  const auto here = static_cast<std::size_t>(known - kKeys.begin());
  if (here < place) {
    return false;
  }
  if (known != kKeys.end()) {
    place = here + 1;
    return parse_value(key, value, record);
  }
  place = here;
  record.later_fields.emplace_back(field);
  return is_later_field(field);
}

}  // namespace

std::optional<WallTime> parse_wall_time(std::string_view text) {
  const auto number = parse_number(text, static_cast<std::uint64_t>(kWallTimeMax.count()));
  return number ? std::optional(WallTime(*number)) : std::nullopt;
}

std::optional<std::chrono::milliseconds> parse_ms(std::string_view text) {
  const auto number = parse_number(text, kSmallNumberMax);
  return number ? std::optional(std::chrono::milliseconds(*number)) : std::nullopt;
}

std::optional<Terms> parse_terms(std::string_view lease, std::string_view stop,
                                 std::string_view claim, std::string_view drift) {
  const auto lease_ms = parse_ms(lease);
  const auto stop_ms = parse_ms(stop);
  const auto claim_ms = parse_ms(claim);
  const auto ppm = parse_number(drift, kDriftPpmMax);
  if (!lease_ms || !stop_ms || !claim_ms || !ppm) {
    return std::nullopt;
  }
  return Terms{*lease_ms, *stop_ms, *claim_ms, static_cast<std::uint32_t>(*ppm)};
}

std::optional<std::string> parse_free_text(std::string_view text, std::size_t bytes_max) {
  return text.size() > bytes_max ? std::nullopt : unescape_text(text);
}

bool parse_gate(std::string_view text, Gate& gate) {
  const auto at = text.find(':');
  if (at == std::string_view::npos) {
    return false;
  }
  const std::string_view state = text.substr(0, at);
  const auto note = parse_free_text(text.substr(at + 1), kNoteBytesMax);
  if (!note || (state != "hold" && state != "moved")) {
    return false;
  }
  gate = Gate{state == "hold" ? GateState::hold : GateState::moved, *note};
  return true;
}

void append_gate(std::string& out, const Gate& gate) {
  append(out, gate.state == GateState::hold ? "hold:" : "moved:", Escaped{gate.note});
}

std::string record_text(const Record& record) {
  constexpr std::size_t kUsualBytes = 512;
  std::string out;
  out.reserve(kUsualBytes);
  append_record(out, record);
  return out;
}

void append_record(std::string& out, const Record& record) {
  append(out, record.version, ";n=", record.count, ";o=", record.op.text);
  if (record.capacity != 1) {
    append(out, ";cap=", record.capacity);
  }
  for (std::size_t i = 0; i < record.holders.size(); ++i) {
    append(out, i == 0 ? ";h=" : ",");
    append_holder(out, record.holders[i]);
  }
  if (const auto& last = record.last) {
    append(out, ";l=", last->token.value, ':', last->client.text, ':', kEndWords[last->how],
           last->fenced ? ":1:" : ":0:", Escaped{last->who});
  }
  if (const Gate& gate = gate_as_written(record); gate.state != GateState::open) {
    append(out, ";g=");
    append_gate(out, gate);
  }
  if (!record.note.empty()) {
    append(out, ";note=", Escaped{record.note});
  }
  if (!record.data.empty()) {
    append(out, ";d=", Escaped{record.data});
  }
  if (record.data_token.value != 0) {
    append(out, ";dt=", record.data_token.value);
  }
  for (std::size_t i = 0; i < record.done.size(); ++i) {
    const DoneJob& job = record.done[i];
    append(out, i == 0 ? ";done=" : ",", Escaped{job.key}, ':', job.token.value, ':', job.at, ':',
           Escaped{job.who});
    if (job.is_other_command) {
      append(out, ':', kOtherCommandPart);
    }
    append_later(out, job.later_fields);
  }
  append_plea(out, ";plea=", record.plea);
  append_plea(out, ";newer=", record.newer);
  append_extensions(out, record);
  for (const std::string& field : extra_texts(record)) {
    append(out, ';', field);
  }
}

std::optional<Record> parse_record(std::string_view text) {
  const auto parts =
      text.size() > kRecordBytesMax ? std::nullopt : split_fields(text, ';', kFieldsMax);
  if (!parts || parts->size() < 3 || !(*parts)[1].starts_with("n=") ||
      !(*parts)[2].starts_with("o=")) {
    return std::nullopt;
  }
  Record record;
  const auto version = parse_number((*parts)[0], kSmallNumberMax);
  const auto count = parse_number((*parts)[1].substr(2), kTokenCountMax);
  record.op.text = (*parts)[2].substr(2);
  if (!version || *version == 0 || !count || !is_id_text(record.op.text)) {
    return std::nullopt;
  }
  record.version = static_cast<std::uint32_t>(*version);
  record.count = *count;
  std::size_t place = 0;
  for (std::size_t i = 3; i < parts->size(); ++i) {
    if (!parse_field((*parts)[i], place, record)) {
      return std::nullopt;
    }
  }
  read_extensions(record);
  return record;
}

bool can_be_read_back(const Record& record) {
  return is_plain_grant(record) || parse_record(record_text(record)).has_value();
}

}  // namespace dexlock
