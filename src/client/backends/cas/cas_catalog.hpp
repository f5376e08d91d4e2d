// Reads and updates the keys that all locks of a compare-and-swap store share: the root and the
// registry.
//
// Threads: the event loop's. A handler may be called from inside the call.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/backends/cas/rules/registry.hpp"
#include "client/backends/cas/rules/root_watch.hpp"
#include "client/backends/cas/rules/safe_wait.hpp"
#include "client/backends/cas/rules/store.hpp"
#include "client/engine/reply_delay.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

// A request that starts this long after a change of the root grants nothing on the old root.
inline constexpr std::chrono::seconds kCachedRootsExpire{15};

[[nodiscard]] std::chrono::milliseconds stored_wall_time(const Runtime& runtime);
[[nodiscard]] Error contended_error();
[[nodiscard]] Error full_registry_error(bool can_upgrade);
[[nodiscard]] std::string registry_remedy(bool can_upgrade);
[[nodiscard]] Error lagging_standby_error();
// A full disk has the same code as full_registry_error(), so this function has to read the text.
[[nodiscard]] bool is_full_registry(const Error& error);

class CasCatalog {
 public:
  struct Options {
    std::chrono::milliseconds max_timeout{};
    bool may_create = true;
    // This receives the previous wait after a failover when this client has raised it.
    std::function<void(std::chrono::milliseconds)> on_raise;
    std::function<void()> on_root;  // This is called whenever root() has been read or written.
  };
  // A client that reads leaves the root alone. One that writes first stores a new generation or the
  // end of a wait, and one that holds locks also stores its max_timeout.
  enum class Use { read, write, hold };
  struct Shard {
    RegistryShard content;  // This is converted to the root's generation.
    std::string key;
    std::string version;
  };
  template <class T>
  using Handler = CasStore::Handler<T>;

  CasCatalog(Runtime& runtime, CasStore& store, ReplyDelay& delay, RootWatch& watch,
             Options options)
      : runtime_(runtime),
        store_(store),
        delay_(delay),
        watch_(watch),
        options_(std::move(options)) {}

  // This is empty until the root has been read, and if the store has none.
  [[nodiscard]] const std::optional<CasRoot>& root() const { return root_; }
  // Returns the longest lease that every standby would wait out. It was read with root().
  [[nodiscard]] std::chrono::milliseconds safe_wait() const { return safe_wait_; }
  // Returns true if the latest read found no root, or one that was never activated or restored.
  [[nodiscard]] bool is_root_unused() const { return is_root_unused_; }
  // Reads the root unless a read began shortly before `as_of` or later. It then stores what `use`
  // requires.
  void refresh(Use use, SteadyTime as_of, Handler<void> handler);
  // Makes root() and safe_wait() recent enough for a lease that has just been written.
  void cover_lease(Handler<void> handler);
  // Returns true if cover_lease() would have nothing to do.
  [[nodiscard]] bool covers_lease() const;
  void distrust_root() { trusted_until_ = SteadyTime::min(); }
  // Returns the `as_of` for a request that grants nothing. On a slow store, such requests would
  // otherwise spend half of their time on the root.
  [[nodiscard]] SteadyTime some_calls_ago() const;
  // Returns true if a request that has lost a race still has time for another attempt.
  [[nodiscard]] bool may_retry(SteadyTime began) const;
  // Counts the time lost in races as a delay of the store, so that all limits grow with it.
  void allow_more_retries(SteadyTime began);
  // Reads the root after a key has shown a later generation. Fails if the root is still older.
  void catch_up(std::uint64_t generation, Handler<void> handler);
  // Applies `change` to the stored root. It is called again if another client has changed the root.
  void change_root(std::function<void(CasRoot&)> change, Handler<void> handler);
  // This writes even an unchanged root, because an earlier commit may not have been replicated.
  void rewrite_root(std::function<void(CasRoot&)> change, Handler<void> handler);
  // Cancels a lowering, and raises the wait after a failover without calling `on_raise`.
  void raise_wait(std::chrono::milliseconds least, Handler<void> handler);

  // These use the generation and the lineage of `root`, and return nothing if the store has moved
  // on or another client has changed the shard.
  void read_shard(const CasRoot& root, const std::string& key,
                  Handler<std::optional<Shard>> handler);
  // Returns the shard in which this lock registers, which is its own if the shared one is closed.
  void read_registry(const CasRoot& root, const RegistryPlace& place,
                     Handler<std::optional<Shard>> handler);
  void write_shard(const CasRoot& root, Shard shard, Handler<CasWritten> handler);

  // Fails if a standby is known to lack an acknowledged write.
  void await_standbys(Handler<void> handler);

 private:
  using Change = std::function<void(CasRoot&)>;
  struct Refresh {
    Use use;
    SteadyTime as_of;
    Handler<void> handler;
  };

  struct Update {
    Change change;  // Without a change, the update only creates a missing root.
    Handler<void> handler;
    SteadyTime began;
    bool always_writes = false;
    bool reports_raise = true;
  };
  // A read of the root began at this time.
  struct ReadTime {
    SteadyTime steady;
    Instant instant;
  };

  [[nodiscard]] bool is_fresh(Use use, SteadyTime as_of) const;
  void refresh_for_waiting();
  void update_root(Update update);
  void apply_update(const Update& update, const CasRead& seen, ReadTime read_at);
  // Makes the writes in order, and then calls `then`. Otherwise the update fails or starts over.
  void write_all_for(const Update& update, std::deque<CasWrite> changes,
                     std::function<void()> then);
  // Returns nothing if it has passed the outcome to `handler` instead.
  [[nodiscard]] std::optional<Shard> usable_shard(const CasRoot& root, const std::string& key,
                                                  const CasRead& seen,
                                                  const Handler<std::optional<Shard>>& handler);
  [[nodiscard]] Result<std::optional<CasRoot>> root_in(const CasRead& seen) const;
  [[nodiscard]] CasRoot new_root(const CasLineage& lineage) const;
  void keep(CasRoot root, std::chrono::milliseconds safe_wait, bool is_stored, ReadTime read_at);

  Runtime& runtime_;
  CasStore& store_;
  ReplyDelay& delay_;
  RootWatch& watch_;
  Options options_;
  std::optional<CasRoot> root_;
  std::chrono::milliseconds safe_wait_{};
  SteadyTime trusted_until_ = SteadyTime::min();
  bool is_stored_ = false;  // Otherwise a write has to store the root or its origin first.
  bool is_root_unused_ = true;
  std::vector<Refresh> refreshing_;
};

}  // namespace dexlock
