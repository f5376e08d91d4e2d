// How a storage changes cells, and keeps track of the changes that are not synced.

#include <fmt/format.h>

#include <utility>

#include "base/invariant.hpp"
#include "base/try.hpp"
#include "store/cell_access.hpp"
#include "store/storage.hpp"

namespace dexlock {

Result<void> Storage::transact(std::string_view key, const ChangeFunction& fn) {
  const Item item{key, fn};
  return transact(std::span(&item, 1));
}

Result<void> Storage::transact(std::span<const Item> items) {
  INVARIANT(items.size() <= kItemsMax);
  for (const Item& item : items) {
    TRY(check_key(item.key));
  }
  const auto change_all = [&](const Tables& tables, Generation& generation, ParsedCells* parsed,
                              Changed& changed) -> Result<void> {
    for (const Item& item : items) {
      TRY(change(tables, generation, parsed, item, changed));
    }
    return {};
  };
  TRY_ASSIGN(const bool is_done, write_in_batch(change_all));
  if (is_done) {
    return {};
  }
  return write_with([&](const Tables& tables, Changed& changed) -> Result<void> {
    TRY_ASSIGN(auto generation, generation_of(tables.records, tables.boot));
    return change_all(tables, generation, nullptr, changed);
  });
}

Result<void> Storage::change(const Tables& tables, Generation& generation, ParsedCells* parsed,
                             const Item& item, Changed& changed) {
  auto known = parsed != nullptr ? parsed->find(item.key) : nullptr;
  const auto cell = known ? Cell{.generation = generation.number,
                                 .floor = generation.floor,
                                 .parsed = std::move(known)}
                          : cell_of(item.key, tables.records, tables.soft, generation);
  if (!cell) {
    return std::unexpected(cell.error());
  }
  const Change change = item.fn(*cell, tables.boot);
  TRY(check_change(change));
  if (parsed != nullptr && change.parsed != cell->parsed) {
    parsed->keep(item.key, change.parsed);
  }
  // A page that was changed in this batch takes no more room when it is changed again.
  if ((change.durable || change.soft) && (parsed == nullptr || parsed->is_first_put(item.key))) {
    ++changed.texts;
  }
  if (change.durable) {
    changed.durable = true;
    TRY(tables.records.put(item.key, *change.durable));
  }
  if (change.unsynced && !generation.unsynced) {
    changed.durable = true;
    TRY(note_unsynced(tables.records, generation.number, tables.boot));
    generation.unsynced = true;
  }
  if (change.aside) {
    changed.soft = true;
    ++changed.texts;
    const std::string name = aside_name(item.key);
    TRY_ASSIGN(const auto before, tables.soft.get_own(name));
    TRY(tables.soft.put_own(name, change.aside(before.value_or(""))));
  }
  if (change.soft) {
    changed.soft = true;
    return tables.soft.put(item.key, *change.soft);
  }
  return {};
}

// Syncs as many keys as fit into one commit, and advances `after`. Returns true if more may follow.
Result<bool> Storage::sync_some(const Tables& tables, const Generation& generation,
                                const ChangeFunction& fn, std::string& after) const {
  std::size_t kept = 0;
  Result<void> done;
  const auto each = [&](std::string_view key, std::string_view) {
    after = key;
    const auto cell = cell_of(key, tables.records, tables.soft, generation);
    if (!cell) {
      done = std::unexpected(cell.error());
      return false;
    }
    const Change change = fn(*cell, tables.boot);
    if (change.unsynced) {
      done = fail(Errc::store_damaged,
                  fmt::format("{}: cannot save lock {} to disk; run dex-lock doctor",
                              path().native(), key));
    } else if (change.durable) {
      ++kept;
      done = tables.records.put(key, *change.durable);
    }
    return done && kept < kItemsMax;
  };
  const auto walked = tables.soft.walk_after(std::string(after), each);
  if (!walked || !done) {
    return std::unexpected(walked ? done.error() : walked.error());
  }
  return kept == kItemsMax;
}

// Other processes can add changes between two commits, so the work is complete only when one commit
// has covered the whole table. A large table therefore needs a second pass.
Result<void> Storage::sync_all(const ChangeFunction& fn) {
  bool is_complete = false;
  bool has_more = false;
  std::string after;
  const auto sync_next = [&](const Tables& tables, Changed& changed) -> Result<void> {
    TRY_ASSIGN(const auto generation, generation_of(tables.records, tables.boot));
    if (!generation.unsynced) {
      is_complete = true;
      return {};
    }
    const bool is_first = after.empty();
    TRY_ASSIGN(has_more, sync_some(tables, generation, fn, after));
    is_complete = is_first && !has_more;
    changed.durable = true;
    return is_complete ? note_all_synced(tables.records, generation.number) : Result<void>();
  };
  for (int pass = 0; pass < 2; ++pass) {
    after.clear();
    for (has_more = true; has_more;) {
      TRY(write_with(sync_next));
      if (is_complete) {
        return {};
      }
    }
  }
  return fail(Errc::store_busy,
              fmt::format("{}: other processes are still using this store", path().native()));
}

}  // namespace dexlock
