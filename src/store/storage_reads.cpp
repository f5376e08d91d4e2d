// How a storage reads cells and metadata.

#include <algorithm>
#include <set>
#include <utility>

#include "base/try.hpp"
#include "store/cell_access.hpp"
#include "store/storage.hpp"

namespace dexlock {

Result<Storage::Cell> Storage::read(std::string_view key) {
  TRY(check_key(key));
  Result<Cell> cell;
  TRY(read_with([&](const Tables& tables) -> Result<void> {
    TRY_ASSIGN(const auto generation, generation_of(tables.records, tables.boot));
    cell = cell_of(key, tables.records, tables.soft, generation);
    if (cell) {
      cell->boot = tables.boot;
    }
    return {};
  }));
  return cell;
}

Result<std::string> Storage::aside(std::string_view key) {
  std::optional<std::string> text;
  TRY(read_with([&](const Tables& tables) -> Result<void> {
    TRY_ASSIGN(text, tables.soft.get_own(aside_name(key)));
    return {};
  }));
  return std::move(text).value_or("");
}

Result<std::vector<std::string>> Storage::keys_after(std::string_view after, std::size_t most) {
  std::set<std::string> found;
  const auto walk = [&](KeyTable& table) {
    std::size_t taken = 0;
    return table.walk_after(after, [&](std::string_view key, std::string_view) {
      found.emplace(key);
      return ++taken < most;
    });
  };
  TRY(read_with([&](const Tables& tables) -> Result<void> {
    found.clear();
    TRY(walk(tables.records));
    return walk(tables.soft);
  }));
  std::vector<std::string> keys(found.begin(), found.end());
  keys.resize(std::min(keys.size(), most));
  return keys;
}

Result<std::vector<Storage::Named>> Storage::cells_after(std::string_view after, std::size_t most) {
  std::vector<Named> found;
  const auto add = [&](std::string_view key, std::string_view) {
    found.push_back({std::string(key), {}});
    return found.size() < most;
  };
  TRY(read_with([&](const Tables& tables) -> Result<void> {
    found.clear();
    TRY_ASSIGN(const auto generation, generation_of(tables.records, tables.boot));
    TRY(tables.records.walk_after(after, add));
    for (Named& named : found) {
      TRY_ASSIGN(named.cell, cell_of(named.key, tables.records, tables.soft, generation));
    }
    return {};
  }));
  return found;
}

Result<std::optional<std::string>> Storage::meta(std::string_view name) {
  TRY(check_size("name", name.size(), 1, kOwnKeyBytesMax));
  Result<std::optional<std::string>> text;
  TRY(read_with([&](const Tables& tables) -> Result<void> {
    text = tables.records.get_own(meta_name(name));
    // No lock can be read without the generation, so handshakes and health checks fail too.
    TRY(generation_of(tables.records, tables.boot));
    return {};
  }));
  return text;
}

}  // namespace dexlock
