// The calls with which a command reads and writes a compare-and-swap store. Each blocks until it is
// done, and handles many keys in as few calls as the store allows.
//
// Threads: as ExternalAdmin.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "client/backends/cas/cas_catalog.hpp"
#include "client/engine/external_admin.hpp"

namespace dexlock {

class BlockingCas {
 public:
  using RootChange = std::function<void(CasRoot&)>;
  using Visitor = std::function<void(const std::string& name, const CasRead&)>;

  // The store and the catalog are used only while `admin` is connected.
  BlockingCas(ExternalAdmin& admin, Runtime& runtime, CasStore& store, CasCatalog& catalog)
      : admin_(admin),
        runtime_(runtime),
        store_(store),
        catalog_(catalog),
        takes_batches_(store.takes_batches()) {}

  [[nodiscard]] static std::unexpected<Error> closed();

  template <class T = void, class Start>
  Result<T> call(const Start& start) {
    return admin_.await<Result<T>>(start).value_or(closed());
  }

  [[nodiscard]] bool takes_batches() const { return takes_batches_; }
  [[nodiscard]] Runtime& runtime() const { return runtime_; }

  // These return one result for each key. The writes must be of one kind, as in a batch.
  Result<std::vector<CasRead>> read_all(const std::vector<std::string>& keys);
  Result<std::vector<CasWritten>> write_all(const std::vector<CasWrite>& changes);
  // Lists the keys with this prefix, and then reads each one. It keeps only one page in memory.
  Result<void> visit(std::string_view prefix, const Visitor& visitor);
  // Returns the sorted names that follow the prefix.
  Result<std::vector<std::string>> names(std::string_view prefix);

  // This skips shards that are absent or unreadable, and does not convert the others.
  Result<std::map<std::string, RegistryShard>> stored_shards();
  // Returns nothing if the store is no longer in the generation of `root`.
  Result<std::optional<CasCatalog::Shard>> read_shard(const CasRoot& root, const std::string& key);
  // Applies `change` and writes the shard. After a lost race, it starts over with a new read.
  // Returns false if it keeps losing, or if the store is no longer in the generation of `root`.
  Result<bool> change_shard(const CasRoot& root, CasCatalog::Shard shard,
                            const std::function<void(RegistryShard&)>& change);

  // Returns a recent root, which it stores first if the store has a new lineage.
  Result<CasRoot> root_for_writing();
  // Returns the root as it is stored afterward.
  Result<CasRoot> change_root(const RootChange& change);
  // This also writes an unchanged root, and then waits for the standbys.
  Result<void> store_root(const RootChange& change);
  Result<void> await_standbys();
  Result<CasStore::Replication> replication();  // See CasStore::await_standbys().
  Result<std::string> move_table();             // See CasStore::move_table().
  Result<void> pause(std::chrono::milliseconds length);

 private:
  template <class T, class Item, class Batch, class Single>
  Result<std::vector<T>> for_all(const std::vector<Item>& items, Batch batch, Single single);
  Result<void> for_each_page(std::string_view prefix,
                             const std::function<Result<void>(std::vector<std::string>)>& take);

  ExternalAdmin& admin_;
  Runtime& runtime_;
  CasStore& store_;
  CasCatalog& catalog_;
  const bool takes_batches_;
};

}  // namespace dexlock
