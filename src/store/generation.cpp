#include "store/generation.hpp"

#include <fmt/format.h>

#include "base/fields.hpp"
#include "base/try.hpp"
#include "protocol/wire/prune_text.hpp"
#include "store/store_directory.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kUnsyncedName = "unsynced";
constexpr std::string_view kNoTable = "-";
constexpr std::string_view kFloorName = "floor";

Result<TokenFloor> floor_in(KeyTable& records) {
  TRY_ASSIGN(const auto text, records.get_own(kFloorName));
  if (!text) {
    return TokenFloor{};
  }
  const auto parts = split_fields(*text, ' ', 2);
  const auto floor =
      parts && parts->size() == 2 ? parse_floor((*parts)[0], (*parts)[1]) : std::nullopt;
  return floor ? Result<TokenFloor>(*floor)
               : fail(Errc::store_damaged,
                      "the store's token floor is damaged; check the disk, then replace this "
                      "server with dex-lock reconfigure");
}

}  // namespace

Result<Generation> generation_of(KeyTable& records, std::string_view table) {
  TRY_ASSIGN(const auto floor, floor_in(records));
  const auto text = records.get_own(kUnsyncedName);
  if (!text) {
    return std::unexpected(text.error());
  }
  if (!*text) {
    return Generation{.floor = floor};  // written by nobody who left a promise unsynced
  }
  const auto parts = split_fields(**text, ' ', 2);
  const auto number =
      parts && parts->size() == 2 ? parse_number((*parts)[0], kSmallNumberMax) : std::nullopt;
  if (!number || ((*parts)[1] != kNoTable && !is_store_id((*parts)[1]))) {
    return fail(Errc::store_damaged,
                "the store's crash recovery data is damaged; check the disk, then replace this "
                "server with dex-lock reconfigure");
  }
  const std::string_view noted = (*parts)[1];
  const bool lost = noted != kNoTable && noted != table;
  return Generation{.number = *number + (lost ? 1 : 0), .unsynced = noted == table, .floor = floor};
}

Result<void> note_unsynced(KeyTable& records, std::uint64_t generation, std::string_view table) {
  return records.put_own(kUnsyncedName, fmt::format("{} {}", generation, table));
}

Result<void> note_floor(KeyTable& records, const TokenFloor& floor) {
  return records.put_own(kFloorName, floor_text(floor));
}

Result<void> note_all_synced(KeyTable& records, std::uint64_t generation) {
  return note_unsynced(records, generation, kNoTable);
}

}  // namespace dexlock
