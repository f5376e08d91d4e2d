#include "client/backends/cas/cas_scan.hpp"

#include <algorithm>
#include <string_view>

#include "client/engine/link.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {

void CasScan::list(const CasStore::Handler<Names>& handler) {
  list_from({}, std::make_shared<Names>(), handler);
}

void CasScan::list_from(const std::string& cursor, const std::shared_ptr<Names>& names,
                        const CasStore::Handler<Names>& handler) {
  store_.list(cursor, on_success(handler, [=, this](const Result<CasStore::Page>& page) {
                for (const std::string& key : page->keys) {
                  if (key.starts_with(kCasLockPrefix) &&
                      LockName::parse(key.substr(kCasLockPrefix.size()))) {
                    names->push_back(key.substr(kCasLockPrefix.size()));
                  }
                }
                if (names->size() > kNamesToldMax) {
                  handler(fail(Errc::store_full, "it has more lock names than a client can list"));
                } else if (!page->next.empty()) {
                  list_from(page->next, names, handler);
                } else {
                  std::ranges::sort(*names);
                  names->erase(std::ranges::unique(*names).begin(), names->end());
                  handler(std::move(*names));
                }
              }));
}

void CasScan::has_locks(const CasStore::Handler<bool>& handler, const std::string& cursor) {
  store_.list(cursor, on_success(handler, [=, this](const Result<CasStore::Page>& page) {
                page->keys.empty() && !page->next.empty() ? has_locks(handler, page->next)
                                                          : handler(!page->keys.empty());
              }));
}

void CasScan::read_each(const std::shared_ptr<Names>& keys, const TextVisitor& visit,
                        const Done& done) {
  if (keys->empty()) {
    done({});
    return;
  }
  store_.read(keys->back(), on_success(done, [=, this](const Result<CasRead>& seen) {
                visit(keys->back(), seen->text);
                keys->pop_back();
                read_each(keys, visit, done);
              }));
}

void CasScan::visit_locks(Names names, LockVisitor visit, const Done& done) {
  for (std::string& name : names) {
    name.insert(0, kCasLockPrefix);
  }
  const auto parse = [visit = std::move(visit)](const std::string& key, const std::string& text) {
    if (const auto lock = parse_stored_lock(text)) {
      visit(key.substr(kCasLockPrefix.size()), *lock);
    }
  };
  read_each(std::make_shared<Names>(std::move(names)), parse, done);
}

void CasScan::visit_all_locks(const LockVisitor& visit, const Done& done) {
  list(on_success(done,
                  [=, this](const Result<Names>& names) { visit_locks(*names, visit, done); }));
}

void CasScan::visit_shards(ShardVisitor visit, const Done& done) {
  const auto keys = std::make_shared<Names>();
  for (const char digit : std::string_view("0123456789abcdef")) {
    keys->push_back(std::string(kCasRegistryPrefix) + digit);
  }
  const auto parse = [visit = std::move(visit)](const std::string& key, const std::string& text) {
    if (const auto shard = parse_shard(text)) {
      visit(key, *shard);
    }
  };
  read_each(keys, parse, done);
}

}  // namespace dexlock
