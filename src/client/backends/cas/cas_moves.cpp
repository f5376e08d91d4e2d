#include "client/backends/cas/cas_moves.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/backends/cas/rules/moved_mark.hpp"
#include "client/backends/cas/rules/recovery.hpp"

namespace dexlock {
namespace {

// The first write proves that the record was current after the shard was read. It also makes the
// lock's next write register, which either defeats the second write or sees its result.
void rewrite_registry_entry(const CasPlace& place, MovingLock lock, CasCatalog::Shard shard,
                            const CasStore::Handler<CasWritten>& handler) {
  register_lock(shard.content, lock.registry.entry, {.count = lock.stored.durable.value->count});
  lock.stored.registered = {};
  ++lock.stored.serial;
  place.store.write(
      {lock.key, lock.version, lock.root.lineage, stored_lock_text(lock.stored)},
      [&place, lock, shard = std::move(shard), handler](const Result<CasWritten>& written) {
        if (written && *written) {
          place.catalog.write_shard(lock.root, shard, handler);
        } else {
          handler(written);
        }
      });
}

}  // namespace

void secure_moving_lock(const CasPlace& place, const MovingLock& lock,
                        const CasStore::Handler<void>& handler) {
  if (lock.stored.durable.value->gate.state != GateState::moved) {
    place.catalog.await_standbys(handler);
    return;
  }
  // The step itself has been written, so a lost race must not be reported as a refusal.
  const auto has_failed = [handler](const auto& result) {
    if (!result || !*result) {
      handler(std::unexpected(result ? contended_error() : result.error()));
    }
    return !result || !*result;
  };
  place.catalog.read_registry(lock.root, lock.registry, [=, &place](auto shard) {
    if (has_failed(shard)) {
      return;
    }
    if (!set_moved_mark((*shard)->content, lock.registry.entry, lock.stored.durable.value->gate)) {
      place.catalog.await_standbys(handler);
      return;
    }
    rewrite_registry_entry(place, lock, std::move(**shard),
                           [=, &place](const Result<CasWritten>& written) {
                             if (!has_failed(written)) {
                               place.catalog.await_standbys(handler);
                             }
                           });
  });
}

void unmark_moved_lock(const CasPlace& place, const MovingLock& lock, CasCatalog::Shard shard,
                       const CasStore::Handler<CasWritten>& handler) {
  std::chrono::milliseconds span{};
  for (const Holder& holder : lock.stored.durable.value->holders) {
    span = std::max(span, span_of(holder.terms));
  }
  clear_moved_mark(shard.content, lock.registry.entry, span);
  rewrite_registry_entry(place, lock, std::move(shard), handler);
}

}  // namespace dexlock
