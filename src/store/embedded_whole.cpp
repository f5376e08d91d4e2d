// What changes an embedded store as a whole: sealing it, loading it, syncing all of it.
#include <fmt/format.h>

#include <utility>

#include "protocol/record/change.hpp"
#include "store/cell_access.hpp"
#include "store/embedded_store.hpp"
#include "store/sequence.hpp"

namespace dexlock {

Result<bool> EmbeddedStore::seal(std::string_view name, std::string_view used,
                                 const NextFact& next) {
  auto writing = begin();
  if (!writing) {
    return std::unexpected(writing.error());
  }
  const std::string own = meta_name(name);
  const auto standing = writing->records.get_own(own);
  const auto closed = standing ? writing->records.get_own(meta_name(kClosedName))
                               : std::unexpected(standing.error());
  const auto is_used =
      closed ? writing->records.get_own(meta_name(used)) : std::unexpected(closed.error());
  const auto checkpoint =
      is_used ? checkpoint_of(writing->records) : std::unexpected(is_used.error());
  const auto text = checkpoint ? next(*standing) : std::unexpected(checkpoint.error());
  if (!text || !*text) {
    return text ? Result<bool>(false) : std::unexpected(text.error());
  }
  if (!closed->value_or("").empty()) {
    return fail(Errc::bad_config,
                fmt::format("the locks in {} are migrating {}; finish or undo the migration first",
                            directory_.path().native(), **closed));
  }
  StoreDirectory::Facts facts{{own, **text}, replacements_fact()};
  if (*checkpoint) {
    facts.push_back(checkpoint_fact(**checkpoint + 1));
  }
  const auto away = *is_used ? directory_.sealed() : directory_.dropped();
  if (auto done = directory_.replace_records(std::move(facts), away); !done) {
    return std::unexpected(done.error());
  }
  writing->table->move_to(place(), away);
  return true;
}

Result<void> EmbeddedStore::put_all(std::span<const Put> puts, std::string_view until) {
  // So that a commit fits into the room that LmdbEnv keeps for one.
  constexpr std::size_t kPutsMax = 2000;
  constexpr std::size_t kBytesMax = std::size_t{2} << 20U;
  while (!puts.empty()) {
    auto writing = begin();
    const auto ended =
        writing ? writing->records.get_own(meta_name(until)) : std::unexpected(writing.error());
    if (!ended || *ended) {
      return ended ? Result<void>() : std::unexpected(ended.error());
    }
    bool soft = false;
    std::size_t bytes = 0;
    for (std::size_t n = 0; n < kPutsMax && bytes < kBytesMax && !puts.empty(); ++n) {
      const Put& put = puts.front();
      soft |= !put.soft.empty();
      bytes += put.durable.size() + put.soft.size();
      const auto done = sequence(
          [&] { return writing->records.put(put.key, put.durable); },
          [&] { return put.soft.empty() ? Result<void>() : writing->soft.put(put.key, put.soft); });
      if (!done) {
        return done;
      }
      puts = puts.subspan(1);
    }
    if (auto done = finish(*writing, true, soft); !done) {
      return done;
    }
  }
  return {};
}

// Of the keys behind `after` as many as one commit can take, which is where `after` gets to. True
// if there may be more.
Result<bool> EmbeddedStore::sync_some(Writing& writing, const Generation& generation,
                                      const ChangeFunction& fn, std::string& after) {
  std::size_t kept = 0;
  Result<void> done;
  const auto each = [&](std::string_view key, std::string_view) {
    after = key;
    const auto cell = cell_of(key, writing.records, writing.soft, generation);
    if (!cell) {
      done = std::unexpected(cell.error());
      return false;
    }
    const Change change = fn(*cell, writing.table->id());
    if (change.unsynced) {
      done = fail(Errc::store_damaged,
                  fmt::format("{}: cannot save lock {} to disk; run dex-lock doctor",
                              directory_.path().native(), key));
    } else if (change.durable) {
      ++kept;
      done = writing.records.put(key, *change.durable);
    }
    return done && kept < kItemsMax;
  };
  const auto walked = writing.soft.walk_after(std::string(after), each);
  if (!walked || !done) {
    return std::unexpected(walked ? done.error() : walked.error());
  }
  return kept == kItemsMax;
}

// Whoever else uses the store may add something behind us. So all is well only if one change has
// seen the whole table; a large one takes many changes, and then one more.
Result<void> EmbeddedStore::sync_all(const ChangeFunction& fn) {
  for (int look = 0; look < 2; ++look) {
    std::string after;
    bool more = true;
    for (bool first = true; more; first = false) {
      auto writing = begin();
      if (!writing) {
        return std::unexpected(writing.error());
      }
      const auto generation = generation_of(writing->records, writing->table->id());
      if (!generation || !generation->unsynced) {
        return generation ? Result<void>() : std::unexpected(generation.error());
      }
      const auto some = sync_some(*writing, *generation, fn, after);
      if (!some) {
        return std::unexpected(some.error());
      }
      more = *some;
      const bool all = first && !more;
      const auto noted =
          all ? note_all_synced(writing->records, generation->number) : Result<void>();
      const auto done = noted ? finish(*writing, true, false) : noted;
      if (!done || all) {
        return done;
      }
    }
  }
  return fail(Errc::store_busy, fmt::format("{}: other processes are still using this store",
                                            directory_.path().native()));
}

}  // namespace dexlock
