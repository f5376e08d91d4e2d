// Lists and reads many keys of a compare-and-swap store, for the administrative commands.
//
// Threads: the event loop's. It must not be destroyed before the store.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/backends/cas/rules/store.hpp"
#include "client/backends/cas/rules/stored_lock.hpp"

namespace dexlock {

// Returns a handler that passes an error to `failed`, and a successful result to `then`.
template <class Failed, class Then>
[[nodiscard]] auto on_success(Failed failed, Then then) {
  return [failed = std::move(failed), then = std::move(then)](const auto& result) {
    if (result) {
      then(result);
    } else {
      failed(std::unexpected(result.error()));
    }
  };
}

class CasScan {
 public:
  using Names = std::vector<std::string>;
  using Done = CasStore::Handler<void>;
  using LockVisitor = std::function<void(const std::string& name, const StoredLock&)>;
  using ShardVisitor = std::function<void(const std::string& key, const RegistryShard&)>;

  explicit CasScan(CasStore& store) : store_(store) {}

  // The names are sorted.
  void list(const CasStore::Handler<Names>& handler);
  // Stops at the first page that has a lock.
  void has_locks(const CasStore::Handler<bool>& handler, const std::string& cursor = {});
  // These skip keys that are absent or unreadable, and do not convert the others.
  void visit_locks(Names names, LockVisitor visit, const Done& done);
  void visit_all_locks(const LockVisitor& visit, const Done& done);
  void visit_shards(ShardVisitor visit, const Done& done);

 private:
  using TextVisitor = std::function<void(const std::string& key, const std::string& text)>;
  void list_from(const std::string& cursor, const std::shared_ptr<Names>& names,
                 const CasStore::Handler<Names>& handler);
  void read_each(const std::shared_ptr<Names>& keys, const TextVisitor& visit, const Done& done);

  CasStore& store_;
};

}  // namespace dexlock
