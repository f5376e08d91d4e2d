#include "store/open_stores.hpp"

#include "os/of_this_process.hpp"

namespace dexlock {

OpenStores& OpenStores::of_this_process() { return dexlock::of_this_process<OpenStores>(); }

Result<OpenStores::Store> OpenStores::get(const FileIdentity& records,
                                          std::chrono::milliseconds wait,
                                          const std::function<Result<Store>()>& open_it) {
  const auto deadline = std::chrono::steady_clock::now() + wait;
  {
    MutexLock lock(mutex_);
    for (auto found = stores_.find(records); found != stores_.end();
         found = stores_.find(records)) {
      if (Store store = found->second.lock()) {
        return store;
      }
      if (changed_.wait_until(lock, deadline) == std::cv_status::timeout) {
        return fail(
            Errc::store_busy,
            "another thread of this process is still opening or closing the store; try again");
      }
    }
    if (failed_.contains(records)) {
      return fail(Errc::io,
                  "an earlier sync of this store failed in this process; check the disk and the "
                  "kernel log, then restart the process");
    }
    stores_.emplace(records, Store{});
  }
  Result<Store> opened = open_it();
  {
    const MutexLock lock(mutex_);
    if (opened) {
      stores_[records] = *opened;
    } else {
      stores_.erase(records);
    }
  }
  changed_.notify_all();
  return opened;
}

void OpenStores::closing(const FileIdentity& records, bool failed,
                         const std::function<void()>& close_it) {
  close_it();
  {
    const MutexLock lock(mutex_);
    stores_.erase(records);
    if (failed) {
      failed_.insert(records);
    }
  }
  changed_.notify_all();
}

}  // namespace dexlock
