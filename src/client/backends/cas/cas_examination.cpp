#include "client/backends/cas/cas_examination.hpp"

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/digest.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

using LocksByEntry = std::map<std::string, std::string>;

void add_failover_findings(const CasRoot& root, std::chrono::milliseconds safe_wait,
                           std::vector<StoreFinding>& findings) {
  const std::string wait = duration_text(root.longest);
  findings.push_back(
      {Grade::ok, "server",
       root.lossless
           ? "failover is declared lossless, so holders keep their locks; run dex-lock restored "
             "after a forced promotion or a point-in-time recovery, which blocks all locks for " +
                 wait
           : "a failover stops all holders, and blocks all locks for " + wait});
  if (safe_wait < root.longest) {
    findings.push_back({Grade::ok, "server",
                        "the wait after a failover was raised from " + duration_text(safe_wait) +
                            "; the first longer lease is granted only when every standby is known "
                            "to have the raise"});
  }
  if (!root.lowering.id.empty()) {
    findings.push_back({Grade::warn, "server",
                        "a change of the wait after a failover has not finished, and version 0.3.0 "
                        "cannot use the table until it does",
                        "run dex-lock database --failover-wait " +
                            std::to_string(root.lowering.to.count()) + "ms"});
  }
}

void add_by_entry(LocksByEntry& locks, const std::string& name) {
  const RegistryPlace place = registry_place(sha256_hex(name));
  locks.emplace(place.key + place.entry, name);
}

void drop_registered(CasScan& scan, const std::shared_ptr<LocksByEntry>& locks,
                     const CasScan::Done& done) {
  const auto drop = [locks](const std::string& key, const RegistryShard& shard) {
    for (const auto& entry : shard.entries) {
      locks->erase(key + entry.first);
    }
  };
  locks->empty() ? done({}) : scan.visit_shards(drop, done);
}

// Finds the locks whose keys claim an entry that does not exist. It reads the registry twice,
// because a lock may be registered between the first read and that of its key.
void find_unregistered(CasScan& scan, const std::shared_ptr<LocksByEntry>& locks,
                       const CasScan::Done& done) {
  const CasScan::Done confirm =
      on_success(done, [=, &scan](const Result<void>&) { drop_registered(scan, locks, done); });
  const CasScan::Done read_suspects = on_success(done, [=, &scan](const Result<void>&) {
    CasScan::Names names;
    for (const auto& suspect : std::exchange(*locks, {})) {
      names.push_back(suspect.second);
    }
    const auto note = [locks](const std::string& name, const StoredLock& lock) {
      if (lock.registered.count > 0) {
        add_by_entry(*locks, name);
      }
    };
    scan.visit_locks(std::move(names), note, confirm);
  });
  scan.list(on_success(done, [=, &scan](const Result<CasScan::Names>& names) {
    for (const std::string& name : *names) {
      add_by_entry(*locks, name);
    }
    drop_registered(scan, locks, read_suspects);
  }));
}

StoreFinding missing_registry(const LocksByEntry& locks, bool is_database, bool is_bucket) {
  const std::string& name = locks.begin()->second;
  const std::string key = registry_place(sha256_hex(name)).key;
  return {
      Grade::warn, "server",
      (is_database ? "the row " + key
       : is_bucket ? "the object " + key
                   : std::string("the registry Lease dex-lock-registry-") + key.back()) +
          " is missing or incomplete, so the lock " + name +
          (locks.size() > 1 ? " and " + std::to_string(locks.size() - 1) + " more" : "") +
          " could get two holders after another deletion, and pruned locks may repeat their tokens",
      is_database ? "run dex-lock restored --above with the highest token that was granted; each "
                    "lock registers again when it is next used"
      : is_bucket ? "exclude the prefix from lifecycle rules, stop all clients, and run dex-lock "
                    "restored --above with the highest token that was granted"
                  : "find out what removed it, and keep all other Leases; each lock registers "
                    "again within 1,000 grants"};
}

}  // namespace

void examine_cas_store(const CasPlace& place, CasScan& scan,
                       const CasStore::Handler<std::vector<StoreFinding>>& handler) {
  place.store.examine(
      on_success(handler, [&place, &scan, handler](const Result<std::vector<StoreFinding>>& own) {
        const auto& root = place.catalog.root();
        const auto other =
            root && root->lossless ? StoreFinding::When::lossy : StoreFinding::When::lossless;
        std::vector<StoreFinding> findings = *own;
        std::erase_if(findings, [other](const StoreFinding& one) { return one.when == other; });
        if (!root) {
          handler(std::move(findings));
          return;
        }
        const bool is_database = root->timeline > 0;
        if (is_database) {
          add_failover_findings(*root, place.catalog.safe_wait(), findings);
        }
        const auto locks = std::make_shared<LocksByEntry>();
        find_unregistered(
            scan, locks, [=, is_bucket = place.is_bucket](const Result<void>& done) mutable {
              if (!done) {
                findings.push_back(
                    {Grade::warn, "server", "cannot check the registry: " + done.error().text});
              } else if (!locks->empty()) {
                findings.push_back(missing_registry(*locks, is_database, is_bucket));
              }
              handler(std::move(findings));
            });
      }));
}

}  // namespace dexlock
