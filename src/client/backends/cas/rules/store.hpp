// A store with compare-and-swap, such as PostgreSQL or Kubernetes. An adapter implements these few
// calls, and knows nothing about locks. docs/internals/cas.md explains what is built on them.
//
// A write that ends with an error may have happened, or may still happen. Error texts start without
// the server's name, and never contain a password or a token. An adapter never ends a call because
// it is slow: the link times the calls, and its owner destroys the store when it has waited enough.
//
// Threads: the event loop's. No handler is called from inside a call, or after the destructor. A
//          handler must not destroy the store.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"
#include "dexlock/examination.hpp"

namespace dexlock {

inline constexpr std::string_view kCasRootKey = "root";
inline constexpr std::string_view kCasSafeWaitKey = "safe-wait";
inline constexpr std::string_view kCasOriginKey = "origin";
inline constexpr std::string_view kCasRegistryPrefix = "registry/";
inline constexpr std::string_view kCasEntryPrefix = "entry/";
inline constexpr std::string_view kCasLockPrefix = "lock/";

// This changes whenever the store may have lost writes. It is empty unless the store is PostgreSQL.
struct CasLineage {
  std::uint32_t timeline = 0;
  std::string system = {};     // This is the system identifier.
  std::uint32_t database = 0;  // These two are object identifiers.
  std::uint32_t table = 0;
  friend bool operator==(const CasLineage&, const CasLineage&) = default;
};

struct CasRead {
  std::string version;  // This is empty if the key is absent. A key never has a version twice.
  std::string text;
  CasLineage lineage = {};
  // A store with a lineage reads the remaining fields together with the root, in one snapshot.
  std::string safe_wait_version = {};
  std::string safe_wait_text = {};
  std::string origin_version = {};
  std::string origin_text = {};
  std::string database_name = {};  // This is in hexadecimal.
  // The server has a database whose identifier and name are words two and three of the origin.
  bool has_original_database = false;
};

struct CasCreation {
  std::string key;
  std::string text;
};

struct CasWrite {
  std::string key;
  std::string version;              // The key must have this version, or be absent if it is empty.
  CasLineage lineage;               // The store must have this lineage.
  std::optional<std::string> text;  // Without a text, the key is deleted.
  std::string holder = {};          // The store's own tools may show this.
  // These belong to the waiters at the head of the queue. A store whose watches select keys by
  // their content stores them with the key. Any other store notifies only `notified`.
  std::vector<std::string> mailboxes = {};
  std::vector<std::string> notified = {};
  std::uint64_t news = 0;
  // A store with batches creates this key in the same transaction as an update, and notifies no
  // mailbox. If the key exists, the whole write loses its race.
  std::optional<CasCreation> creates = {};
};

// This is the new version, or nothing if a condition did not hold and nothing was written.
using CasWritten = std::optional<std::string>;

struct CasRange {
  // A store without batches ignores this, and lists the keys of all locks.
  std::string prefix = std::string(kCasLockPrefix);
  std::string cursor = {};  // This is empty for the first page.
  bool with_values = false;
};

struct StoreFinding {
  Grade level = Grade::ok;
  std::string check;
  std::string text;
  std::string remedy = {};
  // A finding may apply only with, or only without, the declaration that failover loses no writes.
  enum class When { always, lossless, lossy };
  When when = When::always;
};

class CasStore {
 public:
  template <class T>
  using Handler = std::function<void(Result<T>)>;

  // Notifications are only hints.
  struct Listener {
    std::function<void(const std::string& key, std::uint64_t news)> on_news;
    std::function<void(bool)> on_listening;  // It starts as false.
  };

  CasStore() = default;
  CasStore(const CasStore&) = delete;
  CasStore& operator=(const CasStore&) = delete;
  virtual ~CasStore() = default;

  // The result includes every write that was acknowledged before this call.
  virtual void read(const std::string& key, Handler<CasRead> handler) = 0;
  virtual void write(CasWrite change, Handler<CasWritten> handler) = 0;

  // Returns true if the store implements the next two calls.
  [[nodiscard]] virtual bool takes_batches() const { return false; }
  // Reads all keys in one snapshot, and returns them in the same order.
  virtual void read_batch(const std::vector<std::string>& /*keys*/,
                          const Handler<std::vector<CasRead>>& handler) {
    handler(fail(Errc::bad_argument, "this store cannot read several keys in one call"));
  }
  // The changes have different keys and one lineage, and they all create, all update or all
  // delete. Each succeeds or loses its race by itself, and none notifies a mailbox.
  virtual void write_batch(const std::vector<CasWrite>& /*changes*/,
                           const Handler<std::vector<CasWritten>>& handler) {
    handler(fail(Errc::bad_argument, "this store cannot write several keys in one call"));
  }

  struct Page {
    std::vector<std::string> keys;
    std::string next;  // This is the cursor of the next page, or empty after the last one.
    // This has one element for each key, or none if the store's listings have no values. A listed
    // value may be older than the call.
    std::vector<CasRead> values = {};
  };
  // A key may be listed twice.
  virtual void list(const CasRange& range, Handler<Page> handler) = 0;

  // This client is about to use a lease. The store may begin what has to precede its first write.
  virtual void prepare_for_writes() {}
  // If the first read of the root has not been sent yet, the store may read `key` with it for free.
  // It then calls `on_read` before that read's handler. Otherwise, it never calls `on_read`.
  virtual void read_with_root(const std::string& /*key*/,
                              const std::function<void(CasRead)>& /*on_read*/) {}

  // This is called at most once. The store keeps listening across reconnections.
  virtual void listen(const std::string& mailbox, Listener listener) = 0;
  // Runs the checks of `dex-lock doctor`.
  virtual void examine(Handler<std::vector<StoreFinding>> handler) = 0;

  enum class Replication { complete, behind, unknown };
  // Waits for up to a few seconds until every connected standby has the writes that were
  // acknowledged before this call. The result is `unknown` if this user cannot see their progress.
  // Unlike the others, this handler may be called from inside the call.
  virtual void await_standbys(const Handler<Replication>& handler) {
    handler(Replication::complete);
  }

  struct StandbySurvey {
    std::string position;
    // This covers every connected standby, but it is `complete` for synchronous ones whose progress
    // is hidden. They have reached the position once a later write has been acknowledged.
    Replication progress = Replication::complete;
    std::uint32_t connected = 0;
    bool has_lagging_slot = false;  // The store keeps its log for a disconnected standby.
  };
  // Reports whether the standbys have reached a position in the store's log, and does not wait. An
  // empty position stands for the end of the log. The handler may be called from inside the call.
  virtual void survey_standbys(const std::string& /*position*/,
                               const Handler<StandbySurvey>& handler) {
    handler(StandbySurvey{});
  }

  // The write check calls this if the root is absent. The result is false if keys cannot be written
  // yet, but this user could create their table. It creates nothing, and may call `handler` at
  // once.
  virtual void check_table(const Handler<bool>& handler) { handler(true); }

  // Moves the table out of a schema that it shares with the application. Returns its new name, or
  // an empty text if it has stayed. The handler may be called from inside the call.
  virtual void move_table(const Handler<std::string>& handler) { handler(std::string()); }

  // A `holder` has at least one lock to renew. A `waiter` has none, and has had to wait for one.
  // A `next_waiter` is a waiter that is near the front of a queue, or is not waiting now.
  enum class Role { other, waiter, next_waiter, holder };
  // This is called before the first call, and whenever the role changes, even from a handler.
  virtual void set_role(Role /*role*/) {}

  // Returns the cause and the remedy if the adapter knows why a call is still open.
  [[nodiscard]] virtual std::string why_waiting() const { return {}; }
  // Returns true while the calls wait for credentials, which a second link would not get sooner.
  [[nodiscard]] virtual bool awaits_credentials() const { return false; }
  // Returns true if a waiter closes its connection between calls, so that each poll costs a login.
  [[nodiscard]] virtual bool is_short_of_connections() const { return false; }
};

class PluginLoop;

struct CasStoreOptions {
  std::string address;  // The entry of lock_servers, without the parameters of dex-lock itself.
  bool may_create = true;
  // This prints a warning once.
  std::function<void(const std::string&)> warn = {};
  // A plugin cannot link to these functions of the program.
  std::string (*digest)(std::string_view) = nullptr;
  // Runs a program with additional variables, and returns its output. It blocks.
  Result<std::string> (*run_program)(const std::vector<std::string>& words,
                                     const std::vector<std::string>& settings) = nullptr;
  void (*with_loop)(const std::function<void(PluginLoop&, const std::function<void()>&)>&) =
      nullptr;
};

using CasMakeFunction = void (*)(const CasStoreOptions& options,
                                 const std::shared_ptr<PluginLoop>& loop,
                                 std::unique_ptr<CasStore>& made);

}  // namespace dexlock
