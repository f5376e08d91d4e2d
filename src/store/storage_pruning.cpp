// How a storage keeps its token floor and removes cells.

#include <algorithm>

#include "base/try.hpp"
#include "protocol/wire/closed_store.hpp"
#include "store/cell_access.hpp"
#include "store/overflow_access.hpp"
#include "store/storage.hpp"

namespace dexlock {

Result<TokenFloor> Storage::floor() {
  Generation generation;
  TRY(read_with([&](const Tables& tables) -> Result<void> {
    TRY_ASSIGN(generation, generation_of(tables.records, tables.boot));
    return {};
  }));
  return generation.floor;
}

Result<TokenFloor> Storage::raise_floor(const TokenFloor& least) {
  TokenFloor floor;
  const auto raise = [&](const Tables& tables, Changed& changed) -> Result<void> {
    TRY_ASSIGN(const auto closed, tables.records.get_own(meta_name(kClosedName)));
    if (closed && !closed->empty()) {
      return fail(Errc::bad_config, cannot_prune_closed(*closed).text);
    }
    TRY_ASSIGN(const auto generation, generation_of(tables.records, tables.boot));
    floor = highest_of(generation.floor, least);
    if (floor == generation.floor) {
      return {};
    }
    changed.durable = true;
    TRY(mark_as_pruned());
    return note_floor(tables.records, floor);
  };
  TRY(write_with(raise));
  return floor;
}

Result<void> Storage::remove(std::span<const std::string_view> keys, const RemovalCheck& allows) {
  return write_with([&](const Tables& tables, Changed& changed) -> Result<void> {
    TRY_ASSIGN(const auto generation, generation_of(tables.records, tables.boot));
    for (std::size_t number = 0; number < keys.size(); ++number) {
      const std::string_view key = keys[number];
      TRY_ASSIGN(const auto cell, cell_of(key, tables.records, tables.soft, generation));
      if (allows(number, cell)) {
        changed.durable = changed.soft = true;
        TRY(tables.records.erase(key));
        TRY(tables.soft.erase(key));
        TRY(tables.soft.erase_own(aside_name(key)));
        TRY(tables.soft.erase_own(aside_name(overflow_key(std::string(key)))));
      }
    }
    return {};
  });
}

Result<std::vector<std::optional<std::chrono::seconds>>> Storage::write_times(
    std::span<const std::string> keys) {
  std::vector<std::optional<std::chrono::seconds>> times(keys.size());
  TRY(read_with([&](const Tables& tables) -> Result<void> {
    std::ranges::transform(keys, times.begin(),
                           [&](const std::string& key) { return tables.records.written_at(key); });
    return {};
  }));
  return times;
}

}  // namespace dexlock
