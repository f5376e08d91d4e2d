// Reads and updates the keys that all locks of a compare-and-swap store share: the root and the
// registry.
//
// Threads: the event loop's. A handler may be called from inside the call.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cas/registry.hpp"
#include "cas/store.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

// A client retries a write that has lost a race until this much time has passed.
inline constexpr std::chrono::milliseconds kCasRetryLimit{4000};

[[nodiscard]] Error contended_error();

class CasCatalog {
 public:
  struct Options {
    std::chrono::milliseconds max_timeout{};
    bool may_create = true;
  };
  struct Shard {
    RegistryShard content;  // This is converted to the root's generation.
    std::string version;
  };
  template <class T>
  using Handler = CasStore::Handler<T>;

  CasCatalog(Runtime& runtime, CasStore& store, Options options)
      : runtime_(runtime), store_(store), options_(options) {}

  // This is empty until the root has been read, and if the store has none.
  [[nodiscard]] const std::optional<CasRoot>& root() const { return root_; }
  // Reads the root unless it was read recently.
  void refresh(Handler<void> handler);
  void distrust_root() { trusted_until_ = {}; }
  // Applies `change` to the stored root. It is called again if another client has changed the root.
  void change_root(std::function<void(CasRoot&)> change, Handler<void> handler);

  // These use the generation and the timeline of `root`, and return nothing if the store has moved
  // on or another client has changed the shard.
  void read_shard(const CasRoot& root, const std::string& key,
                  Handler<std::optional<Shard>> handler);
  void write_shard(const CasRoot& root, const std::string& key, Shard shard,
                   Handler<CasWritten> handler);

 private:
  using Change = std::function<void(CasRoot&)>;
  void update_root(Change change, SteadyTime until, Handler<void> handler);
  [[nodiscard]] Result<std::optional<CasRoot>> root_in(const CasRead& seen) const;
  void keep(CasRoot root);

  Runtime& runtime_;
  CasStore& store_;
  Options options_;
  std::optional<CasRoot> root_;
  SteadyTime trusted_until_;
  std::vector<Handler<void>> refreshing_;
};

}  // namespace dexlock
