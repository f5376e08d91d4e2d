// The changes that an operator makes to the root of a compare-and-swap store. Each one can be
// repeated after an error. docs/internals/cas.md explains why they are safe.
//
// Threads: the event loop's. It must not be destroyed before the store.
#pragma once

#include <chrono>
#include <functional>
#include <list>

#include "client/backends/cas/cas_lock.hpp"
#include "client/backends/cas/cas_scan.hpp"

namespace dexlock {

class CasRootChanges {
 public:
  using Done = CasStore::Handler<void>;

  CasRootChanges(const CasPlace& place, CasScan& scan) : place_(place), scan_(scan) {}

  void raise_epoch(Epoch least, const Done& done);
  void declare_restored(const DeclareRestored& asked, const Done& done);
  void change_settings(const ChangeDatabase& asked, const Done& done);

 private:
  void store(std::function<void(CasRoot&)> change, const Done& done);
  void outlast_cached_roots(std::function<void()> then);
  void set_wait(std::chrono::milliseconds wait, const Done& done);
  void check_leases(std::chrono::milliseconds wait, const Done& done);
  void begin_lowering(std::chrono::milliseconds wait, const Done& done);
  void end_lowering(const WaitLowering& lowering, const Result<void>& checked, const Done& done);

  const CasPlace& place_;
  CasScan& scan_;
  std::list<Timer> pauses_;
};

}  // namespace dexlock
