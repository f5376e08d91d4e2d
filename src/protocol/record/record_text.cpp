#include "protocol/record/record_text.hpp"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "base/byte_set.hpp"
#include "base/escape.hpp"
#include "base/fields.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/part_reader.hpp"
#include "protocol/record/record_extensions.hpp"
#include "protocol/record/record_fields.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kFieldsMax = 64;

// What a newer version may add keeps to the bytes of records, so that it can stand in any shell's
// variable.
bool is_later_field(std::string_view text) {
  static constexpr ByteSet kFieldAlphabet(kLettersAndDigits, "._@/+-%:,=");
  return !text.empty() && kFieldAlphabet.has_all(text);
}

// Reads all parts after the first `known` ones.
std::vector<std::string> later_parts(PartReader& parts, std::size_t known) {
  std::vector<std::string> later;
  while (parts.has_more()) {
    later.emplace_back(parts.text());
    parts.require(is_later_field(later.back()) && known + later.size() <= kFieldsMax);
  }
  return later;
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

bool read_holder(std::string_view text, Holder& holder) {
  constexpr std::size_t kParts = 11;
  PartReader parts(text, ':');
  holder.token.value = parts.number();
  holder.client.text = parts.id();
  holder.op.text = parts.id();
  holder.mode = parts.next(kModeWords);
  holder.weight = parts.small();
  holder.terms = parts.terms();
  if (!parts.skip("own:")) {
    holder.ticket = parts.small();
  }
  holder.who = parts.free_text(kWhoBytesMax);
  if (parts.has_more()) {
    set_extra_texts(holder, later_parts(parts, kParts));
  }
  return parts && holder.token.value != 0;
}

bool read_holders(std::string_view text, std::vector<Holder>& holders) {
  PartReader list(text, ',');
  while (list.has_more()) {
    Holder& holder = holders.emplace_back();
    list.require(holders.size() <= kHoldersMax && read_holder(list.text(), holder) &&
                 holder.mode == holders.front().mode &&
                 std::ranges::count(holders, holder.token, &Holder::token) == 1);
  }
  return list.is_done();
}

bool read_departed(std::string_view text, std::optional<Departed>& departed) {
  PartReader parts(text, ':');
  departed = Departed{.token = {parts.number()},
                      .client = {parts.id()},
                      .how = parts.next(kEndWords),
                      .fenced = parts.number(1) == 1,
                      .who = parts.free_text(kWhoBytesMax)};
  return parts.is_done();
}

constexpr std::string_view kOtherCommandPart = "other=1";

bool read_done_jobs(std::string_view text, std::vector<DoneJob>& done) {
  constexpr std::size_t kParts = 4;
  PartReader list(text, ',');
  while (list.has_more()) {
    PartReader parts(list.text(), ':');
    DoneJob& job = done.emplace_back(DoneJob{.key = parts.free_text(kJobKeyBytesMax),
                                             .token = {parts.number()},
                                             .at = parts.number(),
                                             .who = parts.free_text(kWhoBytesMax),
                                             .later_fields = later_parts(parts, kParts)});
    if (!job.later_fields.empty() && job.later_fields.front() == kOtherCommandPart) {
      job.is_other_command = true;
      job.later_fields.erase(job.later_fields.begin());
    }
    list.require(parts && !job.key.empty() && done.size() <= kDoneJobsMax);
  }
  return list.is_done();
}

std::optional<Plea> parse_plea(std::string_view text) {
  constexpr std::size_t kParts = 5;
  PartReader parts(text, ':');
  Plea plea{.op = {parts.id()},
            .token = {parts.number()},
            .who = parts.free_text(kWhoBytesMax),
            .message = parts.free_text(kNoteBytesMax),
            .answer = parts.free_text(kNoteBytesMax)};
  set_extra_texts(plea, later_parts(parts, kParts));
  return parts ? std::optional(std::move(plea)) : std::nullopt;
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
    return read_holders(value, record.holders);
  }
  if (key == "l") {
    return read_departed(value, record.last);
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
    return read_done_jobs(value, record.done);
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
  std::optional<Record> record(std::in_place);  // A record is large, so it is never moved here.
  PartReader fields(text, ';');
  record->version = fields.small();
  fields.require(text.size() <= kRecordBytesMax && record->version != 0 && fields.skip("n="));
  record->count = fields.number(kTokenCountMax);
  fields.require(fields.skip("o="));
  record->op.text = fields.id();
  for (std::size_t count = 3, place = 0; fields.has_more(); ++count) {
    fields.require(count < kFieldsMax && parse_field(fields.text(), place, *record));
  }
  if (fields) {
    read_extensions(*record);
  } else {
    record.reset();
  }
  return record;
}

bool can_be_read_back(const Record& record) {
  return is_plain_grant(record) || parse_record(record_text(record)).has_value();
}

}  // namespace dexlock
