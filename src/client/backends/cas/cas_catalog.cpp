#include "client/backends/cas/cas_catalog.hpp"

#include <algorithm>
#include <utility>

#include "client/backends/cas/rules/origin.hpp"

namespace dexlock {
namespace {

// Every read and write checks the lineage, so safety after a failover does not depend on these.
constexpr std::chrono::seconds kRootTrusted{10};
constexpr std::chrono::seconds kUnsettledRootTrusted{1};
// A lease may be written this long after its root has expired, without another read of the root.
constexpr std::chrono::seconds kLeaseWriteMargin{4};
static_assert(kRootTrusted + kLeaseWriteMargin < kCachedRootsExpire);

// Lost races are retried for this long, or for the time of this many calls if that is longer.
constexpr std::chrono::seconds kCasRetryLimit{4};
constexpr int kSomeCasCalls = 10;

constexpr std::string_view kTooManyLockNames = "it has too many lock names; ";

std::unexpected<Error> foreign_key(std::string_view key) {
  return fail(Errc::store_damaged,
              "its key " + std::string(key) +
                  " is damaged or was written by a newer version; upgrade dex-lock on this host, "
                  "and keep the key, because the locks are not safe without it");
}

}  // namespace

std::chrono::milliseconds stored_wall_time(const Runtime& runtime) {
  const auto now = runtime.wall_now().time_since_epoch();
  return std::max(std::chrono::floor<std::chrono::milliseconds>(now), std::chrono::milliseconds(0));
}

Error contended_error() {
  return {Errc::store_busy,
          "too many clients are writing at the same time; if this persists, reduce the load or use "
          "native servers"};
}

std::string registry_remedy(bool can_upgrade) {
  return std::string("remove the unused ones with dex-lock prune") +
         (can_upgrade ? ", or lift the limit with dex-lock database --upgrade" : "");
}

Error full_registry_error(bool can_upgrade) {
  return {Errc::store_full, std::string(kTooManyLockNames) + registry_remedy(can_upgrade)};
}

Error lagging_standby_error() {
  return {Errc::no_quorum,
          "a standby is behind, so a failover could undo this change; let the standby catch up, "
          "then run the command again"};
}

bool is_full_registry(const Error& error) {
  return error.code == Errc::store_full && error.text.starts_with(kTooManyLockNames);
}

SteadyTime CasCatalog::some_calls_ago() const {
  return runtime_.steady_now() - kSomeCasCalls * delay_.value();
}

bool CasCatalog::may_retry(SteadyTime began) const {
  return runtime_.steady_now() < began + kCasRetryLimit || began > some_calls_ago();
}

void CasCatalog::allow_more_retries(SteadyTime began) {
  const SteadyTime now = runtime_.steady_now();
  delay_.observe(2 * (now - began) / kSomeCasCalls, now);
}

void CasCatalog::cover_lease(Handler<void> handler) {
  refresh(Use::hold, runtime_.steady_now() - kLeaseWriteMargin, std::move(handler));
}

bool CasCatalog::covers_lease() const {
  return is_fresh(Use::hold, runtime_.steady_now() - kLeaseWriteMargin);
}

bool CasCatalog::is_fresh(Use use, SteadyTime as_of) const {
  return as_of < trusted_until_ && (use == Use::read || is_stored_) &&
         (use != Use::hold || covers(*root_, options_.max_timeout));
}

void CasCatalog::refresh(Use use, SteadyTime as_of, Handler<void> handler) {
  if (is_fresh(use, as_of)) {
    handler({});
    return;
  }
  refreshing_.push_back({use, as_of, std::move(handler)});
  if (refreshing_.size() == 1) {
    refresh_for_waiting();
  }
}

void CasCatalog::refresh_for_waiting() {
  const Use served = refreshing_.front().use;
  Change change;
  if (served != Use::read) {
    change = [this, served](CasRoot& root) {
      if (served == Use::hold) {
        root = covering(std::move(root), options_.max_timeout);
      }
    };
  }
  const SteadyTime expiry = runtime_.steady_now() + kRootTrusted;
  change_root(std::move(change), [this, served, expiry](const Result<void>& done) {
    for (auto& [use, as_of, handler] : std::exchange(refreshing_, {})) {
      const bool needs_more = done && (use > served || as_of >= expiry);
      needs_more ? refresh(use, as_of, std::move(handler)) : handler(done);
    }
  });
}

void CasCatalog::change_root(Change change, Handler<void> handler) {
  update_root({std::move(change), std::move(handler), runtime_.steady_now()});
}

void CasCatalog::rewrite_root(Change change, Handler<void> handler) {
  update_root({.change = std::move(change),
               .handler = std::move(handler),
               .began = runtime_.steady_now(),
               .always_writes = true});
}

void CasCatalog::raise_wait(std::chrono::milliseconds least, Handler<void> handler) {
  const auto raise = [least](CasRoot& root) {
    root.longest = std::max(root.longest, least);
    root.lowering = {};
  };
  update_root({.change = raise,
               .handler = std::move(handler),
               .began = runtime_.steady_now(),
               .reports_raise = false});
}

Result<std::optional<CasRoot>> CasCatalog::root_in(const CasRead& seen) const {
  auto found = seen.version.empty() ? std::nullopt : parse_root(seen.text);
  if (!found && !seen.version.empty()) {
    return foreign_key(kCasRootKey);
  }
  if (root_ && (!found || found->incarnation != root_->incarnation)) {
    return fail(Errc::store_gone, "its locks were removed, or now belong to another group");
  }
  return found;
}

// A store with batches is PostgreSQL, whose new tables have the newest format.
CasRoot CasCatalog::new_root(const CasLineage& lineage) const {
  CasRoot root{.incarnation = std::string(runtime_.new_client_id().text),
               .lineage = lineage,
               .longest = options_.max_timeout};
  if (store_.takes_batches()) {
    root.upgrade = kUpgradeDecided;
    root.spans = SpansInUse{};
  }
  return root;
}

void CasCatalog::keep(CasRoot root, std::chrono::milliseconds safe_wait, bool is_stored,
                      ReadTime read_at) {
  is_stored_ = is_stored;
  trusted_until_ = read_at.steady + (root.settled ? kRootTrusted : kUnsettledRootTrusted);
  safe_wait_ = std::min(safe_wait, root.longest);
  root_ = std::move(root);
  watch_.saw(*root_, read_at.instant, runtime_.now());
  options_.on_root();
}

void CasCatalog::update_root(Update update) {
  const ReadTime read_at{runtime_.steady_now(), runtime_.now()};
  store_.read(std::string(kCasRootKey), [this, read_at,
                                         update = std::move(update)](const Result<CasRead>& seen) {
    seen ? apply_update(update, *seen, read_at) : update.handler(std::unexpected(seen.error()));
  });
}

void CasCatalog::apply_update(const Update& update, const CasRead& seen, ReadTime read_at) {
  const auto found = root_in(seen);
  if (!found || (!*found && !options_.may_create)) {
    update.handler(found ? Result<void>() : std::unexpected(found.error()));
    return;
  }
  const bool exists = found->has_value();
  const CasRoot stored = exists ? **found : new_root(seen.lineage);
  is_root_unused_ = !stored.active && stored.generation == 1;
  const auto safe = safe_wait_in(stored, seen);
  const auto located = locate_root(stored, seen, stored_wall_time(runtime_));
  if (!safe || !located) {
    update.handler(foreign_key(safe ? kCasOriginKey : kCasSafeWaitKey));
    return;
  }
  watch_.saw(located->root, read_at.instant, runtime_.now());
  CasRoot next = located->root;
  if (exists && !update.change) {
    const CasRoot due = watch_.with_due_changes(next, runtime_.now(), stored_wall_time(runtime_));
    keep(std::move(next), safe->wait, root_text(due) == seen.text && !located->new_origin, read_at);
    update.handler({});
    return;
  }
  next = watch_.with_due_changes(std::move(next), runtime_.now(), stored_wall_time(runtime_));
  if (update.change) {
    update.change(next);
  }
  std::deque<CasWrite> changes;
  if (exists && located->new_origin) {
    changes.push_back({std::string(kCasOriginKey), seen.origin_version, seen.lineage,
                       origin_text(*located->new_origin)});
  }
  // Only PostgreSQL has a max_timeout, and standbys that could miss a raise.
  const bool raises = options_.max_timeout.count() > 0 && next.longest > stored.longest;
  if (raises) {  // This keeps the safe wait at its old value, and fails any earlier confirmation.
    changes.push_back({std::string(kCasSafeWaitKey), seen.safe_wait_version, seen.lineage,
                       safe_wait_text(*safe)});
  }
  if (std::string text = root_text(next); text != seen.text || update.always_writes) {
    changes.push_back({std::string(kCasRootKey), seen.version, seen.lineage, std::move(text)});
  }
  // The ancestry that was read says nothing about a generation that this change begins.
  const bool is_stored = exists && next.generation == located->root.generation;
  if (!is_stored) {
    next.ancestry = {};
  }
  write_all_for(update, std::move(changes), [=, this] {
    keep(next, safe->wait, is_stored || seen.lineage.timeline == 0, read_at);
    if (raises && update.reports_raise) {
      options_.on_raise(stored.longest);
    }
    update.handler({});
  });
}

void CasCatalog::write_all_for(const Update& update, std::deque<CasWrite> changes,
                               std::function<void()> then) {
  if (changes.empty()) {
    then();
    return;
  }
  CasWrite first = std::move(changes.front());
  changes.pop_front();
  store_.write(std::move(first), [this, update, changes = std::move(changes),
                                  then = std::move(then)](const Result<CasWritten>& written) {
    if (!written) {
      update.handler(std::unexpected(written.error()));
    } else if (*written) {
      write_all_for(update, changes, then);
    } else if (may_retry(update.began)) {
      update_root(update);
    } else {
      update.handler(std::unexpected(contended_error()));
    }
  });
}

void CasCatalog::catch_up(std::uint64_t generation, Handler<void> handler) {
  change_root({}, [this, generation, handler = std::move(handler)](const Result<void>& done) {
    if (!done || root_->generation >= generation) {
      handler(done);
      return;
    }
    // Only PostgreSQL has timelines.
    handler(fail(Errc::store_damaged,
                 std::string("its root key was lost or replaced, and is older than its locks; ") +
                     (root_->lineage.timeline > 0
                          ? "run dex-lock restored"
                          : "stop all clients, and see docs/kubernetes.md or docs/s3.md")));
  });
}

void CasCatalog::await_standbys(Handler<void> handler) {
  store_.await_standbys([handler = std::move(handler)](const Result<CasStore::Replication>& state) {
    if (state && *state != CasStore::Replication::behind) {
      handler({});
    } else {
      handler(std::unexpected(state ? lagging_standby_error() : state.error()));
    }
  });
}

std::optional<CasCatalog::Shard> CasCatalog::usable_shard(
    const CasRoot& root, const std::string& key, const CasRead& seen,
    const Handler<std::optional<Shard>>& handler) {
  const RegistryShard absent{.is_closed = root.spans && key.starts_with(kCasRegistryPrefix)};
  auto shard = seen.version.empty() ? std::optional(absent) : parse_shard(seen.text);
  if (!shard) {
    handler(foreign_key(key));
  } else if (seen.lineage != root.lineage) {
    distrust_root();
    handler(std::nullopt);
  } else if (shard->generation > root.generation) {
    catch_up(shard->generation, [handler](const Result<void>& done) {
      done ? handler(std::nullopt) : handler(std::unexpected(done.error()));
    });
  } else {
    return Shard{shard_in(root, std::move(*shard)), key, seen.version};
  }
  return std::nullopt;
}

void CasCatalog::read_shard(const CasRoot& root, const std::string& key,
                            Handler<std::optional<Shard>> handler) {
  store_.read(key, [this, root, key, handler = std::move(handler)](const Result<CasRead>& seen) {
    if (!seen) {
      handler(std::unexpected(seen.error()));
    } else if (auto shard = usable_shard(root, key, *seen, handler)) {
      handler(std::move(shard));
    }
  });
}

// prune raises the floor before it deletes a lock's own key, so one snapshot shows at least one.
void CasCatalog::read_registry(const CasRoot& root, const RegistryPlace& place,
                               Handler<std::optional<Shard>> handler) {
  if (!store_.takes_batches()) {
    read_shard(root, place.key, std::move(handler));
    return;
  }
  store_.read_batch({place.key, place.own_key}, [this, root, place, handler = std::move(handler)](
                                                    const Result<std::vector<CasRead>>& seen) {
    if (!seen) {
      handler(std::unexpected(seen.error()));
      return;
    }
    auto shard = usable_shard(root, place.key, seen->front(), handler);
    if (!shard) {
      return;
    }
    if (!shard->content.is_closed) {
      handler(std::move(shard));
    } else if (auto own = usable_shard(root, place.own_key, seen->back(), handler)) {
      own->content = own_registry(shard->content, std::move(own->content), place.entry);
      handler(std::move(own));
    }
  });
}

void CasCatalog::write_shard(const CasRoot& root, Shard shard, Handler<CasWritten> handler) {
  if (shard.content.entries.size() > kShardEntriesMax) {
    handler(std::unexpected(full_registry_error(store_.takes_batches())));
    return;
  }
  ++shard.content.serial;
  store_.write({shard.key, shard.version, root.lineage, shard_text(shard.content)},
               std::move(handler));
}

}  // namespace dexlock
