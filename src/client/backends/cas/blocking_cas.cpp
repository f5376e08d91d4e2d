#include "client/backends/cas/blocking_cas.hpp"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "base/try.hpp"
#include "client/engine/timer.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kCasBatchKeys = 1000;
// A store without batches gets this many calls at a time.
constexpr std::size_t kCasConcurrentCalls = 16;
constexpr int kShardChangeAttempts = 20;

// Makes one call for each item. When all have ended, it reports their results or the last error.
template <class T, class Item, class Single>
void call_for_each(CasStore& store, Single single, const std::vector<Item>& items,
                   const CasStore::Handler<std::vector<T>>& handler) {
  struct Results {
    std::vector<T> values;
    std::size_t open;
    std::optional<Error> error = {};
  };
  const auto results = std::make_shared<Results>(std::vector<T>(items.size()), items.size());
  for (std::size_t at = 0; at < items.size(); ++at) {
    (store.*single)(items[at], [results, at, handler](Result<T> one) {
      if (one) {
        results->values[at] = std::move(*one);
      } else {
        results->error = one.error();
      }
      if (--results->open == 0) {
        results->error ? handler(std::unexpected(*results->error))
                       : handler(std::move(results->values));
      }
    });
  }
}

// Returns what follows the prefix in each key. It skips a lock whose name is invalid.
std::vector<std::string> names_on_page(const CasStore::Page& page, std::string_view prefix) {
  std::vector<std::string> names;
  for (const std::string& key : page.keys) {
    if (key.starts_with(prefix) &&
        (prefix != kCasLockPrefix || LockName::parse(key.substr(prefix.size())))) {
      names.push_back(key.substr(prefix.size()));
    }
  }
  return names;
}

}  // namespace

std::unexpected<Error> BlockingCas::closed() {
  return fail(Errc::no_quorum, "the connection was closed");
}

template <class T, class Item, class Batch, class Single>
Result<std::vector<T>> BlockingCas::for_all(const std::vector<Item>& items, Batch batch,
                                            Single single) {
  const std::size_t most = takes_batches_ ? kCasBatchKeys : kCasConcurrentCalls;
  std::vector<T> results;
  results.reserve(items.size());
  for (auto first = items.begin(); first != items.end();) {
    const auto last = first + std::min(static_cast<std::ptrdiff_t>(most), items.end() - first);
    const std::vector<Item> some(std::exchange(first, last), last);
    TRY_ASSIGN(auto values, call<std::vector<T>>([&](auto done) {
                 takes_batches_ ? (store_.*batch)(some, done)
                                : call_for_each<T>(store_, single, some, done);
               }));
    std::ranges::move(values, std::back_inserter(results));
  }
  return results;
}

Result<std::vector<CasRead>> BlockingCas::read_all(const std::vector<std::string>& keys) {
  return for_all<CasRead>(keys, &CasStore::read_batch, &CasStore::read);
}

Result<std::vector<CasWritten>> BlockingCas::write_all(const std::vector<CasWrite>& changes) {
  return for_all<CasWritten>(changes, &CasStore::write_batch, &CasStore::write);
}

Result<void> BlockingCas::for_each_page(
    std::string_view prefix, const std::function<Result<void>(std::vector<std::string>)>& take) {
  CasRange range{.prefix = std::string(prefix)};
  do {
    TRY_ASSIGN(auto page, call<CasStore::Page>([&](auto done) { store_.list(range, done); }));
    TRY(take(names_on_page(page, prefix)));
    range.cursor = std::move(page.next);
  } while (!range.cursor.empty());
  return {};
}

Result<void> BlockingCas::visit(std::string_view prefix, const Visitor& visitor) {
  return for_each_page(prefix, [&](const std::vector<std::string>& names) -> Result<void> {
    std::vector<std::string> keys(names.size());
    std::ranges::transform(names, keys.begin(), [prefix](const std::string& name) {
      return std::string(prefix) + name;
    });
    TRY_ASSIGN(const auto values, read_all(keys));
    for (std::size_t at = 0; at < names.size(); ++at) {
      visitor(names[at], values[at]);
    }
    return {};
  });
}

Result<std::vector<std::string>> BlockingCas::names(std::string_view prefix) {
  std::vector<std::string> all;
  TRY(for_each_page(prefix, [&all](std::vector<std::string> names) {
    std::ranges::move(names, std::back_inserter(all));
    return Result<void>();
  }));
  std::ranges::sort(all);
  all.erase(std::ranges::unique(all).begin(), all.end());
  return all;
}

Result<std::map<std::string, RegistryShard>> BlockingCas::stored_shards() {
  const std::vector<std::string> keys = shard_keys();
  TRY_ASSIGN(const auto values, read_all(keys));
  std::map<std::string, RegistryShard> shards;
  for (std::size_t at = 0; at < keys.size(); ++at) {
    if (auto shard = parse_shard(values[at].text)) {
      shards.emplace(keys[at], std::move(*shard));
    }
  }
  return shards;
}

Result<std::optional<CasCatalog::Shard>> BlockingCas::read_shard(const CasRoot& root,
                                                                 const std::string& key) {
  return call<std::optional<CasCatalog::Shard>>(
      [&](auto done) { catalog_.read_shard(root, key, done); });
}

Result<bool> BlockingCas::change_shard(const CasRoot& root, CasCatalog::Shard shard,
                                       const std::function<void(RegistryShard&)>& change) {
  for (int attempt = 0; attempt < kShardChangeAttempts; ++attempt) {
    change(shard.content);
    TRY_ASSIGN(const auto written,
               call<CasWritten>([&](auto done) { catalog_.write_shard(root, shard, done); }));
    if (written) {
      return true;
    }
    TRY_ASSIGN(auto latest, read_shard(root, shard.key));
    if (!latest) {
      break;
    }
    shard = std::move(*latest);
  }
  return false;
}

Result<CasRoot> BlockingCas::root_for_writing() {
  TRY(call(
      [&](auto done) { catalog_.refresh(CasCatalog::Use::write, runtime_.steady_now(), done); }));
  return *catalog_.root();
}

Result<CasRoot> BlockingCas::change_root(const RootChange& change) {
  TRY(call([&](auto done) { catalog_.change_root(change, done); }));
  return *catalog_.root();
}

Result<void> BlockingCas::store_root(const RootChange& change) {
  TRY(call([&](auto done) { catalog_.rewrite_root(change, done); }));
  return await_standbys();
}

Result<void> BlockingCas::await_standbys() {
  return call([&](auto done) { catalog_.await_standbys(done); });
}

Result<CasStore::Replication> BlockingCas::replication() {
  return call<CasStore::Replication>([&](auto done) { store_.await_standbys(done); });
}

Result<std::string> BlockingCas::move_table() {
  return call<std::string>([&](auto done) { store_.move_table(done); });
}

Result<void> BlockingCas::pause(std::chrono::milliseconds length) {
  std::optional<Timer> timer;
  return call([&](auto done) { timer.emplace(runtime_, [done] { done({}); }).set_after(length); });
}

}  // namespace dexlock
