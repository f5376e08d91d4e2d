#include "client/backends/ssh/rules/files_floor.hpp"

#include "base/fields.hpp"
#include "protocol/wire/prune_text.hpp"
#include "protocol/wire/where.hpp"

namespace dexlock {

std::optional<TokenFloor> parse_files_floor(std::string_view text, Epoch epoch) {
  if (text == "-") {
    return TokenFloor{};
  }
  const auto parts = split_fields(text, '-', 4);
  if (!parts || parts->size() != 4 || !parts->front().empty()) {
    return std::nullopt;
  }
  const auto raised_in = parse_epoch((*parts)[1]);
  const auto floor = parse_floor((*parts)[2], (*parts)[3]);
  if (!raised_in || !floor) {
    return std::nullopt;
  }
  return *raised_in == epoch ? *floor : TokenFloor{};
}

std::string files_floor_name(const TokenFloor& floor, Epoch epoch) {
  std::string name;
  append(name, epoch.value, '-', floor.count, '-', floor.round);
  return name;
}

}  // namespace dexlock
