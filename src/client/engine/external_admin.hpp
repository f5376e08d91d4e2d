// The administration of an external store, such as etcd or PostgreSQL, which is the only member of
// its group. Link::admin() creates this object for one connection. Every method blocks until it is
// done, and can be repeated after an error.
//
// Invariants:  once the link has closed or a wait was given up, the running method and all later
//              ones fail without touching the link, which may no longer exist.
// Threads:     the one that drives the runtime. Do not call a method from the event loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "dexlock/examination.hpp"
#include "protocol/paxos/message.hpp"
#include "protocol/wire/prune_text.hpp"

namespace dexlock {

template <class T>
using AdminResult = std::expected<T, Fault>;

// Drives the runtime until `is_done` returns true. Returning earlier gives up on the store.
using AdminWait = std::function<void(const std::function<bool()>& is_done)>;

// An empty field leaves its setting unchanged.
struct FailoverSettings {
  std::optional<bool> lossless = {};
  std::optional<std::chrono::milliseconds> wait = {};
};

struct StoreUpgrade {
  bool has_changed = false;          // Otherwise, the store was upgraded already.
  bool has_hidden_standbys = false;  // This user cannot see whether they have the upgrade.
  std::string moved_to = {};         // This is the table's new name if it was moved.
};

class ExternalAdmin {
 public:
  // The link sets `is_open` to false when it closes.
  ExternalAdmin(std::shared_ptr<const bool> is_open, AdminWait wait)
      : is_open_(std::move(is_open)), wait_(std::move(wait)) {}
  ExternalAdmin(const ExternalAdmin&) = delete;
  ExternalAdmin& operator=(const ExternalAdmin&) = delete;
  virtual ~ExternalAdmin() = default;

  // Moves the group to the epoch `least`, unless it is there or beyond. Afterward, the store grants
  // no token of an earlier epoch. The epoch in `where` is ignored.
  virtual AdminResult<void> raise_epoch(const Where& where, Epoch least) = 0;
  // Records that the store has lost writes, and continues its tokens above `above`. A store without
  // a group gets the ID `group`, unless that is empty. See Capabilities::restore for these two.
  virtual AdminResult<void> declare_restored(FencingToken above, const std::string& group) = 0;
  virtual AdminResult<void> change_settings(const FailoverSettings& settings) = 0;
  // Converts the store to the newest format. Only a store with failover settings supports that.
  virtual AdminResult<StoreUpgrade> upgrade() {
    return std::unexpected(Fault{FaultKind::refused, "this store cannot be upgraded"});
  }
  // Returns a warning if the store has used half of its room for lock names.
  virtual AdminResult<std::optional<Diagnosis>> check_room() { return std::nullopt; }
  // Runs the store's own checks for `dex-lock doctor`. They write nothing.
  virtual AdminResult<std::vector<Diagnosis>> examine() = 0;
  // Each of the next two methods takes at most this many locks.
  [[nodiscard]] virtual std::size_t prune_batch_max() const { return kPruneBatchMax; }
  // Returns for how long each lock has been unused.
  virtual AdminResult<std::vector<std::chrono::seconds>> idle_times(const Where& where,
                                                                    const ReadIdleTimes& step) = 0;
  // Returns how many locks were removed. A lock that has been used since the plan is kept. The step
  // must name at least one lock.
  virtual AdminResult<std::size_t> remove_locks(const Where& where, const RemoveRecords& step) = 0;

  [[nodiscard]] bool is_connected() const { return *is_open_ && !was_given_up_; }

  // Calls `start` with a handler, and returns the value that the handler receives. Returns nothing
  // if the connection ends first. A call can outlive the wait, so it must not refer to the stack.
  template <class T, class Start>
  std::optional<T> await(const Start& start) {
    const auto result = std::make_shared<std::optional<T>>();
    if (is_connected()) {
      start([result](T value) { result->emplace(std::move(value)); });
      wait_([&] { return result->has_value() || !*is_open_; });
      was_given_up_ = !result->has_value();
    }
    return is_connected() ? std::move(*result) : std::nullopt;
  }

 private:
  const std::shared_ptr<const bool> is_open_;
  const AdminWait wait_;
  bool was_given_up_ = false;
};

}  // namespace dexlock
