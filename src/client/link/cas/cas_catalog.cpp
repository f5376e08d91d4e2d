#include "client/link/cas/cas_catalog.hpp"

#include <utility>

namespace dexlock {
namespace {

// Every read and write checks the timeline, so safety after a failover does not depend on these.
constexpr std::chrono::seconds kRootTrusted{10};
constexpr std::chrono::seconds kUnsettledRootTrusted{1};

std::unexpected<Error> foreign_key(std::string_view key) {
  return fail(Errc::store_damaged,
              "its key " + std::string(key) +
                  " is damaged or was written by a newer version; upgrade dex-lock or restore it");
}

}  // namespace

Error contended_error() {
  return {Errc::store_busy,
          "too many clients are writing at the same time; if this persists, reduce the load or use "
          "native servers"};
}

void CasCatalog::refresh(Handler<void> handler) {
  if (runtime_.steady_now() < trusted_until_) {
    handler({});
    return;
  }
  refreshing_.push_back(std::move(handler));
  if (refreshing_.size() == 1) {
    change_root([](CasRoot&) {},
                [this](const Result<void>& done) {
                  for (const auto& waiting : std::exchange(refreshing_, {})) {
                    waiting(done);
                  }
                });
  }
}

void CasCatalog::change_root(Change change, Handler<void> handler) {
  update_root(std::move(change), runtime_.steady_now() + kCasRetryLimit, std::move(handler));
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

void CasCatalog::keep(CasRoot root) {
  trusted_until_ = runtime_.steady_now() + (root.settled ? kRootTrusted : kUnsettledRootTrusted);
  root_ = std::move(root);
}

void CasCatalog::update_root(Change change, SteadyTime until, Handler<void> handler) {
  store_.read(std::string(kCasRootKey), [=, this](const Result<CasRead>& seen) {
    const auto found = seen ? root_in(*seen) : std::unexpected(seen.error());
    if (!found || (!*found && !options_.may_create)) {
      handler(found ? Result<void>() : std::unexpected(found.error()));
      return;
    }
    CasRoot next = *found ? **found
                          : CasRoot{.incarnation = std::string(runtime_.new_client_id().text),
                                    .timeline = seen->timeline,
                                    .system = seen->system};
    next = root_for(std::move(next), *seen, options_.max_timeout);
    change(next);
    if (next == *found) {
      keep(std::move(next));
      handler({});
      return;
    }
    store_.write({std::string(kCasRootKey), seen->version, seen->timeline, root_text(next)},
                 [=, this](const Result<CasWritten>& written) {
                   if (!written) {
                     handler(std::unexpected(written.error()));
                   } else if (*written) {
                     keep(next);
                     handler({});
                   } else if (runtime_.steady_now() < until) {
                     update_root(change, until, handler);
                   } else {
                     handler(std::unexpected(contended_error()));
                   }
                 });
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
    } else if (seen->timeline != root.timeline || shard->generation > root.generation) {
      distrust_root();
      handler(std::nullopt);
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
