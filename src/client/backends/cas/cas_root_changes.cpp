#include "client/backends/cas/cas_root_changes.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "client/backends/cas/rules/moved_mark.hpp"
#include "client/backends/cas/rules/recovery.hpp"
#include "client/engine/cluster.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

// `found` has the span to wait for, and the highest generation and epoch of the other keys.
CasRoot restored_root(CasRoot root, const CasRoot& found, const DeclareRestored& asked) {
  root.generation = std::max(root.generation, found.generation);
  root.epoch = std::max(root.epoch, found.epoch);
  root = after_restore(covering(std::move(root), found.longest), asked.above.value);
  // Clients form a group only in the first epoch.
  if (!root.active && (!asked.group.empty() || root.epoch != Epoch{1})) {
    root.group = asked.group.empty() ? group_digest(root.incarnation + '\n') : asked.group;
    root.active = true;
  }
  return root;
}

std::unexpected<Error> wait_not_lowered(const std::string& why) {
  return fail(Errc::store_busy, "the wait after a failover was not lowered, because " + why +
                                    ", then run the command again");
}

std::unexpected<Error> wait_in_progress() {
  return wait_not_lowered("such a wait is in progress; acquire any lock to complete it");
}

}  // namespace

void CasRootChanges::store(std::function<void(CasRoot&)> change, const Done& done) {
  place_.catalog.rewrite_root(
      std::move(change),
      on_success(done, [this, done](const Result<void>&) { place_.catalog.await_standbys(done); }));
}

void CasRootChanges::outlast_cached_roots(std::function<void()> then) {
  pauses_.emplace_back(place_.runtime, std::move(then)).set_after(kCachedRootsExpire);
}

void CasRootChanges::raise_epoch(Epoch least, const Done& done) {
  if (place_.epoch >= least) {
    place_.catalog.await_standbys(done);
    return;
  }
  const Done on_stored = on_success(
      done, [this, done](const Result<void>&) { outlast_cached_roots([done] { done({}); }); });
  using Replication = CasStore::Replication;
  place_.store.await_standbys(on_success(done, [=, this](const Result<Replication>& state) {
    if (*state == Replication::unknown) {
      done(fail(Errc::not_permitted,
                "this user cannot see whether the standbys have received a change, so a failover "
                "could lower the tokens again; grant it the role pg_read_all_stats, then run the "
                "command again"));
    } else if (*state == Replication::behind) {
      done(std::unexpected(lagging_standby_error()));
    } else {
      store([least](CasRoot& root) { root = with_epoch(std::move(root), least); }, on_stored);
    }
  }));
}

// If only the root was lost, the other keys show how far it had advanced.
void CasRootChanges::declare_restored(const DeclareRestored& asked, const Done& done) {
  const auto found = std::make_shared<CasRoot>();
  found->longest = place_.max_timeout;
  const auto has_registry = std::make_shared<bool>(false);
  // Without a max_timeout, only the stored bounds show how long a forgotten lease can be.
  const auto note_bounds = [this, found](const LockBounds& bounds) {
    if (place_.max_timeout.count() == 0 && bounds.count > 0 && !is_moved_mark(bounds.longest)) {
      found->longest = std::max(found->longest, bounds.longest);
    }
  };
  const auto note_shard = [=](const std::string&, const RegistryShard& shard) {
    *has_registry = true;
    found->generation = std::max(found->generation, shard.generation);
    for (const auto& entry : shard.entries) {
      note_bounds(entry.second);
    }
  };
  const auto note_lock = [=](const std::string&, const StoredLock& lock) {
    note_bounds(lock.registered);
    found->generation = std::max(found->generation, lock.generation);
    found->epoch = std::max(found->epoch, Epoch{lock.durable.promised.epoch});
  };
  const Done declare = on_success(done, [=, this](const Result<void>&) {
    if (!*has_registry && !place_.catalog.root()->active && !asked.group.empty() &&
        asked.above.value == 0) {
      done(fail(Errc::not_permitted,
                std::string(place_.is_bucket ? "the prefix has no registry"
                                             : "the table is missing or empty") +
                    ", so its tokens are unknown; pass --above with the "
                    "highest token that may have been granted"));
      return;
    }
    store([=](CasRoot& root) { root = restored_root(std::move(root), *found, asked); }, done);
  });
  scan_.visit_shards(note_shard, on_success(done, [=, this](const Result<void>&) {
                       scan_.visit_all_locks(note_lock, declare);
                     }));
}

void CasRootChanges::change_settings(const ChangeDatabase& asked, const Done& done) {
  const Done declare = on_success(done, [=, this](const Result<void>&) {
    store(
        [asked](CasRoot& root) {
          if (asked.lossless_failover) {
            root = with_lossless_failover(std::move(root), *asked.lossless_failover);
          }
        },
        done);
  });
  if (!asked.failover_wait) {
    declare({});
    return;
  }
  // An operator cannot have checked that the standbys have a raise that is yet to be written.
  const auto checked = place_.catalog.root()->longest;
  set_wait(*asked.failover_wait, on_success(done, [=, this](const Result<void>&) {
    place_.confirmation.confirm_for_operator(checked, declare);
  }));
}

void CasRootChanges::set_wait(std::chrono::milliseconds wait, const Done& done) {
  const Done lower =
      on_success(done, [=, this](const Result<void>&) { begin_lowering(wait, done); });
  place_.catalog.raise_wait(wait, on_success(done, [=, this](const Result<void>&) {
                              const CasRoot& root = *place_.catalog.root();
                              if (root.longest == wait) {
                                done({});
                              } else if (!root.settled) {
                                done(wait_in_progress());
                              } else {
                                check_leases(wait, lower);
                              }
                            }));
}

void CasRootChanges::check_leases(std::chrono::milliseconds wait, const Done& done) {
  const auto verdict = std::make_shared<Result<void>>();
  const auto check = [=](const std::string& name, const StoredLock& lock) {
    if (const auto span = longest_span(lock); span > wait) {
      *verdict = wait_not_lowered(
          "the lock " + name + " has a holder or waiter whose timeouts add up to " +
          duration_text(span) + "; let that client finish, or acquire the lock once if it is dead");
    }
  };
  scan_.visit_all_locks(check, on_success(done, [=](const Result<void>&) { done(*verdict); }));
}

void CasRootChanges::begin_lowering(std::chrono::milliseconds wait, const Done& done) {
  const WaitLowering lowering{wait, std::string(place_.runtime.new_client_id().text)};
  const auto check_again = [=, this] {
    check_leases(wait,
                 [=, this](const Result<void>& checked) { end_lowering(lowering, checked, done); });
  };
  place_.catalog.change_root(
      [lowering](CasRoot& root) { root.lowering = lowering; },
      on_success(done, [=, this](const Result<void>&) { outlast_cached_roots(check_again); }));
}

void CasRootChanges::end_lowering(const WaitLowering& lowering, const Result<void>& checked,
                                  const Done& done) {
  const auto lower = [=](CasRoot& root) {
    if (root.lowering == lowering) {
      root.longest = checked && root.settled ? lowering.to : root.longest;
      root.lowering = {};
    }
  };
  place_.catalog.change_root(
      lower, on_success(done, [=, this](const Result<void>&) {
        const CasRoot& root = *place_.catalog.root();
        if (!checked || root.longest == lowering.to) {
          done(checked);
        } else if (!root.settled) {
          done(wait_in_progress());
        } else {
          done(wait_not_lowered(
              "a client has a higher max_timeout; lower it in the URL on all clients"));
        }
      }));
}

}  // namespace dexlock
