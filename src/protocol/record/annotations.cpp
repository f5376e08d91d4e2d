#include "protocol/record/annotations.hpp"

#include <cstdint>
#include <string_view>
#include <utility>

#include "base/escape.hpp"
#include "base/fields.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/record_extensions.hpp"

namespace dexlock {

// Any value counts.
std::optional<bool> RepeatedFormat::parse(std::string_view /*text*/) { return true; }

std::string RepeatedFormat::print(const bool& value) {
  INVARIANT(value);  // The field is erased instead.
  return "1";
}

std::optional<Departed> HiddenDepartureFormat::parse(std::string_view text) {
  constexpr std::size_t kParts = 4;
  const auto parts = split_fields(text, ':', kParts);
  if (!parts || parts->size() != kParts) {
    return std::nullopt;
  }
  const auto token = parse_number((*parts)[0], INT64_MAX);
  auto who = unescape_text((*parts)[3]);
  if (!token || !who) {
    return std::nullopt;
  }
  return Departed{.token = FencingToken{*token},
                  .client = {(*parts)[1]},
                  .how = (*parts)[2] == "broken" ? EndKind::broken : EndKind::expired,
                  .who = std::move(*who)};
}

std::string HiddenDepartureFormat::print(const Departed& value) {
  std::string text;
  append(text, value.token.value, ':', value.client.text,
         value.how == EndKind::broken ? ":broken:" : ":expired:", Escaped{value.who});
  return text;
}

void annotate_next_outcome(Record& record) {
  erase_extra(record, &Record::hidden_departure);
  if (record.last_run && has_room_for_grant(record)) {
    set_extra(record, &Record::repeated, true);
  }
}

bool has_run_repeatedly(const Record& record) { return record.repeated.value().value_or(false); }

void note_hidden_departure(Record& record, const Holder& holder, EndKind how) {
  set_extra(record, &Record::hidden_departure,
            {.token = holder.token, .client = holder.client, .how = how, .who = holder.who});
  if (!has_room_for_grant(record)) {
    erase_extra(record, &Record::hidden_departure);
  }
}

std::optional<Departed> latest_departure(const Record& record) {
  auto hidden = record.hidden_departure.value();
  return hidden && record.last && hidden->token > record.last->token ? hidden : record.last;
}

}  // namespace dexlock
