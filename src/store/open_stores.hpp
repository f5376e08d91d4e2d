// The stores this process has open, by the file of their records. LMDB forbids opening an
// environment twice in a process: closing one of the two would drop the file locks of both.
//
// Invariants:  per file and process at most one store is being opened, open, or being closed. One
//              in which a sync has failed is not opened again by this process.
// Threads:     any. Never held while a store is opened or closed, only asked before and told after.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <set>

#include "dexlock/error.hpp"
#include "os/mutex.hpp"
#include "os/small_file.hpp"

namespace dexlock {

class EmbeddedStore;

class OpenStores {
 public:
  using Store = std::shared_ptr<EmbeddedStore>;

  static OpenStores& of_this_process();

  // The store that is open for these records, else the one that `open_it` opens. Waits for one
  // that is being opened or closed; store_busy after `wait`. The stores given out must die by
  // closing().
  Result<Store> get(const FileIdentity& records, std::chrono::milliseconds wait,
                    const std::function<Result<Store>()>& open_it);
  // Runs `close_it` as the end of the store of these records. `failed`: it must not be opened
  // again.
  void closing(const FileIdentity& records, bool failed, const std::function<void()>& close_it);

 private:
  Mutex mutex_;
  std::condition_variable changed_;
  // Expired: it is being opened or closed.
  std::map<FileIdentity, std::weak_ptr<EmbeddedStore>> stores_ GUARDED_BY(mutex_);
  std::set<FileIdentity> failed_ GUARDED_BY(mutex_);
};

}  // namespace dexlock
