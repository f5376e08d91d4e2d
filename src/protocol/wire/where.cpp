#include "protocol/wire/where.hpp"

#include "base/fields.hpp"
#include "protocol/record/part_reader.hpp"

namespace dexlock {

void append_where(std::string& out, const Where& where) {
  append(out, where.group, '.', where.incarnation, ".e", where.epoch.value);
}

std::string where_text(const Where& where) {
  std::string out;
  append_where(out, where);
  return out;
}

std::optional<Epoch> parse_epoch(std::string_view text) {
  const auto number = parse_number(text, kEpochMax);
  return number && *number > 0 ? std::optional(Epoch{*number}) : std::nullopt;
}

std::optional<Where> parse_where(std::string_view text) {
  PartReader parts(text, '.');
  Where where{parts.id(), parts.id()};
  parts.require(parts.skip("e"));
  where.epoch = parts.next(parse_epoch);
  return parts.is_done() ? std::optional(where) : std::nullopt;
}

}  // namespace dexlock
