#include "protocol/record/annotations.hpp"

#include <cstdint>
#include <string_view>
#include <utility>

#include "base/escape.hpp"
#include "base/fields.hpp"
#include "protocol/record/later_fields.hpp"
#include "protocol/record/record_extensions.hpp"
#include "protocol/record/run_log.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kAgainField = "again=";
constexpr std::string_view kLostField = "lost=";

std::optional<Departed> hidden_departure(const Record& record) {
  constexpr std::size_t kParts = 4;
  const auto text = later_value(record.later_fields, kLostField);
  const auto parts = text ? split_fields(*text, ':', kParts) : std::nullopt;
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

}  // namespace

bool is_annotation(const std::string& field) {
  return field.starts_with(kAgainField) || field.starts_with(kLostField) ||
         field.starts_with(kRunLogField);
}

void annotate_next_outcome(Record& record) {
  erase_later_value(record.later_fields, kLostField);
  if (record.last_run && has_room_for_grant(record)) {
    set_later_value(record.later_fields, kAgainField, "1");
  }
}

bool has_run_repeatedly(const Record& record) {
  return later_value(record.later_fields, kAgainField).has_value();
}

void note_hidden_departure(Record& record, const Holder& holder, EndKind how) {
  std::string text;
  append(text, holder.token.value, ':', holder.client.text,
         how == EndKind::broken ? ":broken:" : ":expired:", Escaped{holder.who});
  set_later_value(record.later_fields, kLostField, text);
  if (!has_room_for_grant(record)) {
    erase_later_value(record.later_fields, kLostField);
  }
}

std::optional<Departed> latest_departure(const Record& record) {
  auto hidden = hidden_departure(record);
  return hidden && record.last && hidden->token > record.last->token ? hidden : record.last;
}

}  // namespace dexlock
