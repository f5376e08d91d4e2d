#include "client/backends/cas/cas_catalog.hpp"

#include <utility>

namespace dexlock {
namespace {

// Every read and write checks the timeline, so safety after a failover does not depend on these.
constexpr std::chrono::seconds kRootTrusted{10};
constexpr std::chrono::seconds kUnsettledRootTrusted{1};
static_assert(kRootTrusted + kCasRetryLimit < kCachedRootsExpire);

std::unexpected<Error> foreign_key(std::string_view key) {
  return fail(Errc::store_damaged,
              "its key " + std::string(key) +
                  " is damaged or was written by a newer version; upgrade dex-lock on this host, "
                  "and keep the key, because the locks are not safe without it");
}

}  // namespace

Error contended_error() {
  return {Errc::store_busy,
          "too many clients are writing at the same time; if this persists, reduce the load or use "
          "native servers"};
}

Error lagging_standby_error() {
  return {Errc::no_quorum,
          "a standby is behind, so a failover could undo this change; let the standby catch up, "
          "then run the command again"};
}

void CasCatalog::refresh(Use use, Handler<void> handler) {
  if (runtime_.steady_now() < trusted_until_ && (use == Use::read || is_stored_) &&
      (use != Use::hold || covers(*root_, options_.max_timeout))) {
    handler({});
    return;
  }
  refreshing_.emplace_back(use, std::move(handler));
  if (refreshing_.size() == 1) {
    refresh_for_waiting();
  }
}

void CasCatalog::refresh_for_waiting() {
  const Use served = refreshing_.front().first;
  Change change;
  if (served != Use::read) {
    change = [this, served](CasRoot& root) {
      if (served == Use::hold) {
        root = covering(std::move(root), options_.max_timeout);
      }
    };
  }
  change_root(std::move(change), [this, served](const Result<void>& done) {
    for (auto& [use, handler] : std::exchange(refreshing_, {})) {
      done&& use > served ? refresh(use, std::move(handler)) : handler(done);
    }
  });
}

void CasCatalog::change_root(Change change, Handler<void> handler) {
  update_root(std::move(change), runtime_.steady_now() + kCasRetryLimit, std::move(handler));
}

void CasCatalog::rewrite_root(Change change, Handler<void> handler) {
  update_root(std::move(change), runtime_.steady_now() + kCasRetryLimit, std::move(handler), true);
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

void CasCatalog::keep(CasRoot root, bool is_stored) {
  is_stored_ = is_stored;
  trusted_until_ = runtime_.steady_now() + (root.settled ? kRootTrusted : kUnsettledRootTrusted);
  root_ = std::move(root);
}

void CasCatalog::update_root(Change change, SteadyTime until, Handler<void> handler,
                             bool always_writes) {
  store_.read(std::string(kCasRootKey), [=, this](const Result<CasRead>& seen) {
    const auto found = seen ? root_in(*seen) : std::unexpected(seen.error());
    if (!found || (!*found && !options_.may_create)) {
      handler(found ? Result<void>() : std::unexpected(found.error()));
      return;
    }
    CasRoot next = *found ? **found
                          : CasRoot{.incarnation = std::string(runtime_.new_client_id().text),
                                    .timeline = seen->timeline,
                                    .system = seen->system,
                                    .longest = options_.max_timeout};
    next = root_for(std::move(next), *seen);
    if (change) {
      change(next);
    }
    if (const bool is_stored = next == *found;
        (is_stored && !always_writes) || (*found && !change)) {
      keep(std::move(next), is_stored);
      handler({});
      return;
    }
    store_.write({std::string(kCasRootKey), seen->version, seen->timeline, root_text(next)},
                 [=, this](const Result<CasWritten>& written) {
                   if (!written) {
                     handler(std::unexpected(written.error()));
                   } else if (*written) {
                     keep(next, true);
                     handler({});
                   } else if (runtime_.steady_now() < until) {
                     update_root(change, until, handler, always_writes);
                   } else {
                     handler(std::unexpected(contended_error()));
                   }
                 });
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
                     (root_->timeline > 0 ? "run dex-lock restored"
                                          : "stop all clients, and see docs/kubernetes.md")));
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

void CasCatalog::read_shard(const CasRoot& root, const std::string& key,
                            Handler<std::optional<Shard>> handler) {
  store_.read(key, [this, root, key, handler = std::move(handler)](const Result<CasRead>& seen) {
    if (!seen) {
      handler(std::unexpected(seen.error()));
      return;
    }
    auto shard = seen->version.empty() ? std::optional(RegistryShard{}) : parse_shard(seen->text);
    if (!shard) {
      handler(foreign_key(key));
    } else if (seen->timeline != root.timeline) {
      distrust_root();
      handler(std::nullopt);
    } else if (shard->generation > root.generation) {
      catch_up(shard->generation, [handler](const Result<void>& done) {
        done ? handler(std::nullopt) : handler(std::unexpected(done.error()));
      });
    } else {
      handler(Shard{shard_in(root, std::move(*shard)), seen->version});
    }
  });
}

void CasCatalog::write_shard(const CasRoot& root, const std::string& key, Shard shard,
                             Handler<CasWritten> handler) {
  if (shard.content.entries.size() > kShardEntriesMax) {
    handler(fail(Errc::store_full,
                 "it has too many lock names; remove the unused ones with dex-lock prune"));
    return;
  }
  ++shard.content.serial;
  store_.write({key, shard.version, root.timeline, shard_text(shard.content)}, std::move(handler));
}

}  // namespace dexlock
