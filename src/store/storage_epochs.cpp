// How a storage changes its metadata, and how it is sealed and loaded for a new epoch.

#include <fmt/format.h>

#include <utility>

#include "base/try.hpp"
#include "store/cell_access.hpp"
#include "store/storage.hpp"

namespace dexlock {

Result<std::string> Storage::set_meta_once(std::string_view name, std::string_view text) {
  return put_meta(name, text, /*once=*/true);
}

Result<void> Storage::close_to_new_keys(const std::string& why) {
  TRY_ASSIGN(const auto before, meta(kClosedName));
  if (before.value_or("").empty() != why.empty()) {
    TRY(put_meta(kClosedName, why, /*once=*/false));
  }
  return {};
}

Result<std::string> Storage::put_meta(std::string_view name, std::string_view text, bool once) {
  TRY(check_size("name", name.size(), 1, kOwnKeyBytesMax));
  TRY(check_size("value", text.size(), 0, kCellTextBytesMax));
  std::optional<std::string> stored;
  TRY(write_with([&](const Tables& tables, Changed& changed) -> Result<void> {
    TRY_ASSIGN(stored, tables.records.get_own(meta_name(name)));
    changed.durable = !stored || !once;
    return changed.durable ? tables.records.put_own(meta_name(name), text) : Result<void>();
  }));
  return once && stored ? *stored : std::string(text);
}

Result<bool> Storage::seal(std::string_view name, std::string_view used, const NextFact& next) {
  return replace_with([&](KeyTable& records) -> Result<std::optional<Successor>> {
    TRY_ASSIGN(const auto present, records.get_own(meta_name(name)));
    TRY_ASSIGN(const auto closed, records.get_own(meta_name(kClosedName)));
    TRY_ASSIGN(const auto use, records.get_own(meta_name(used)));
    TRY_ASSIGN(const auto text, next(present));
    if (!text) {
      return std::nullopt;
    }
    if (closed && !closed->empty()) {
      return fail(
          Errc::bad_config,
          fmt::format("the locks in {} are migrating {}; finish or undo the migration first",
                      path().native(), *closed));
    }
    return Successor{.name = meta_name(name), .text = *text, .seals = use.has_value()};
  });
}

Result<void> Storage::put_all(std::span<const Put> puts, std::string_view until) {
  // With these limits, a commit fits into the space that LmdbEnv reserves for one.
  constexpr std::size_t kPutsMax = 2000;
  constexpr std::size_t kBytesMax = std::size_t{2} << 20U;
  const auto put_some = [&](const Tables& tables, Changed& changed) -> Result<void> {
    TRY_ASSIGN(const auto ended, tables.records.get_own(meta_name(until)));
    if (ended) {
      puts = {};
    }
    std::size_t bytes = 0;
    for (std::size_t n = 0; n < kPutsMax && bytes < kBytesMax && !puts.empty(); ++n) {
      const Put& put = puts.front();
      bytes += put.durable.size() + put.soft.size();
      changed.durable = true;
      TRY(tables.records.put(put.key, put.durable));
      if (!put.soft.empty()) {
        changed.soft = true;
        TRY(tables.soft.put(put.key, put.soft));
      }
      puts = puts.subspan(1);
    }
    return {};
  };
  while (!puts.empty()) {
    TRY(write_with(put_some));
  }
  return {};
}

}  // namespace dexlock
