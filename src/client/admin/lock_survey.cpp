#include "client/admin/lock_survey.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/try.hpp"
#include "client/admin/blocking_queries.hpp"
#include "client/admin/new_names.hpp"
#include "client/admin/present_group.hpp"
#include "dexlock/error.hpp"
#include "protocol/lease/timing.hpp"
#include "protocol/paxos/group.hpp"
#include "protocol/paxos/sealed_record.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/record.hpp"
#include "protocol/record/record_text.hpp"
#include "protocol/wire/closed_store.hpp"

namespace dexlock {
namespace {

// Reads every lock from the servers of a group before its members change, to find out how much
// there is to copy, which locks are held, and what cannot be read.
struct KnownLocks {
  std::vector<std::string> names;  // sorted
  std::uint64_t bytes = 0;         // of one copy of all records
  std::map<std::string, std::vector<Holder>> held;
  Nanoseconds longest_lease{};  // This is the longest time after which any holder has stopped.
  std::map<std::string, std::vector<std::size_t>> damaged_on;  // Maps a lock to servers.
  std::map<std::size_t, std::string> unreadable;  // Maps a server to the reason why it failed.
  bool has_damage = false;                        // A lock or a list of names is damaged.
};

// Reads from servers that vote, and from servers that keep the locks of an epoch that has ended.
// The BlockingQueries must have no requests in flight.
class LockSurvey {
 public:
  LockSurvey(BlockingQueries& queries, const ReconfigurationOptions& options)
      : queries_(queries), options_(options) {}

  KnownLocks run(std::span<const std::size_t> servers) {
    for (const std::size_t server : servers) {
      const ServerIdentity& identity = queries_.server(server).greeting->identity;
      if (identity.active) {
        list_names(server);
      } else if (identity.sealed) {
        read_sealed(server, {identity.proposed->id, *identity.sealed, ""});
      }
    }
    queries_.settle();
    for (auto& [server, reader] : readers_) {
      for (std::size_t asked = 0; asked < kAskedAtOnce; ++asked) {
        read_next(server);
      }
    }
    queries_.settle();
    for (const std::size_t server : servers) {
      if (const auto& down = queries_.server(server).down) {
        known_.unreadable.emplace(server, down->text);
      }
    }
    known_.has_damage = known_.has_damage || !known_.damaged_on.empty();
    for (auto& [name, lock] : locks_) {
      known_.names.push_back(name);
      known_.bytes += lock.bytes;
      if (!lock.holders.empty()) {
        known_.held[name] = std::move(lock.holders);
      }
    }
    return std::move(known_);
  }

 private:
  struct Lock {
    Ballot accepted;  // This is the newest that any server has shown.
    std::size_t bytes = 0;
    std::vector<Holder> holders;
  };
  using Locks = std::map<std::string, Lock>;
  struct Reader {
    std::vector<Locks::iterator> locks;
    std::size_t asked = 0;
  };

  // A server that cannot read the successor record cannot take part in deciding a change.
  void list_names(std::size_t server) {
    queries_.read(server, std::string(kSuccessorKey), [this, server](const Reply& reply) {
      if (const auto* fault = std::get_if<Fault>(&reply); fault && !is_damage(*fault)) {
        known_.unreadable.emplace(server, fault->text);
      }
    });
    queries_.ask(server, ListKeys{queries_.place(server)}, [this, server](const Told& reply) {
      const auto* keys = std::get_if<Keys>(&reply);
      if (keys == nullptr) {
        note_failure(server, reply);
        return;
      }
      auto hint = locks_.begin();
      for (const std::string& name : keys->names) {
        hint = locks_.try_emplace(hint, name);
        readers_[server].locks.push_back(hint++);
      }
      to_read_ += keys->names.size();
    });
  }

  void read_next(std::size_t server) {
    Reader& reader = readers_.at(server);
    if (reader.asked == reader.locks.size() || known_.unreadable.contains(server)) {
      return;
    }
    const auto lock = reader.locks[reader.asked++];
    queries_.read(server, lock->first, [this, server, lock](const Reply& reply) {
      if (const auto* answer = std::get_if<Answer>(&reply)) {
        add(lock, answer->state.accepted, answer->state.value);
      } else if (const auto& fault = std::get<Fault>(reply); is_damage(fault)) {
        known_.damaged_on[lock->first].push_back(server);
      } else {
        known_.unreadable.emplace(server, fault.text);
      }
      if (options_.on_progress) {
        options_.on_progress({.stage = ReconfigurationProgress::Stage::checking,
                              .done = ++read_ * locks_.size() / to_read_,
                              .total = locks_.size()});
      }
      read_next(server);
    });
  }

  void read_sealed(std::size_t server, const ReadSealed& from) {
    queries_.ask(server, from, [this, server, from](const Told& reply) {
      const auto* page = std::get_if<SealedRecords>(&reply);
      if (page == nullptr) {
        note_failure(server, reply);
        return;
      }
      for (const SealedRecord& record : page->records) {
        const auto lock = locks_.try_emplace(record.name).first;
        if (record.damaged) {
          known_.damaged_on[record.name].push_back(server);
        } else {
          add(lock, record.durable.accepted, record.durable.value);
        }
      }
      if (page->more && !page->records.empty()) {
        read_sealed(server, {from.group, from.epoch, page->records.back().name});
      }
    });
  }

  void add(Locks::iterator at, const Ballot& accepted, const Value& value) {
    for (const Holder& holder : value->holders) {
      known_.longest_lease =
          std::max(known_.longest_lease, observation_time(holder.terms, true, kWideDriftPpm));
    }
    Lock& lock = at->second;
    if (lock.bytes == 0 || lock.accepted < accepted) {
      lock = {.accepted = accepted,
              .bytes = at->first.size() + record_text(*value).size(),
              .holders = value->holders};
    }
  }

  static bool is_damage(const Fault& fault) { return fault.kind == FaultKind::corrupt; }

  void note_failure(std::size_t server, const Told& reply) {
    const auto* fault = std::get_if<Fault>(&reply);
    known_.has_damage = known_.has_damage || (fault != nullptr && is_damage(*fault));
    known_.unreadable.emplace(
        server, fault != nullptr ? fault->text
                                 : queries_.server(server).shown + ": sent an unexpected reply");
  }

  BlockingQueries& queries_;
  const ReconfigurationOptions& options_;
  Locks locks_;
  std::map<std::size_t, Reader> readers_;
  std::size_t to_read_ = 0;  // copies of records
  std::size_t read_ = 0;
  KnownLocks known_;
};

struct DiskNeed {
  std::uint64_t bytes = 0;
  std::uint64_t inodes = 0;
};

bool stores_plain_files(const ConnectionState& server) {
  return server.greeting && server.greeting->store.has_file_per_lock;
}

// Returns true if any of the servers stores plain files.
bool uses_plain_files(const BlockingQueries& servers) {
  for (std::size_t index = 0; index < servers.size(); ++index) {
    if (stores_plain_files(servers.server(index))) {
      return true;
    }
  }
  return false;
}

// The old copy stays on disk, so a server that is already a member needs this much too.
DiskNeed disk_need(const ConnectionState& server, const KnownLocks& locks) {
  constexpr std::uint64_t kReserveBytes = 1'000'000;
  const std::uint64_t count = locks.names.size();
  if (stores_plain_files(server)) {  // A lock is a directory, a record and two empty files.
    constexpr std::uint64_t kBlockBytes = 4096;
    return {.bytes = kReserveBytes + locks.bytes + count * 2 * kBlockBytes,
            .inodes = count * 4 + 16};
  }
  constexpr std::uint64_t kOverheadPerLock = 256;
  return {.bytes = kReserveBytes + 2 * (locks.bytes + count * kOverheadPerLock), .inodes = 16};
}

std::string disk_shortage(const std::string& server, const ServerFacts& facts, DiskNeed need) {
  constexpr std::uint64_t kMegabyte = 1'000'000;
  if (facts.free_bytes && *facts.free_bytes < need.bytes) {
    return fmt::format("{}: the locks need {} MB of disk space, and only {} MB are free", server,
                       need.bytes / kMegabyte + 1, *facts.free_bytes / kMegabyte);
  }
  if (facts.free_inodes && *facts.free_inodes < need.inodes) {
    return fmt::format("{}: the locks need {} inodes, and only {} are free", server, need.inodes,
                       *facts.free_inodes);
  }
  return "";
}

Result<void> check_holders_fit(const BlockingQueries& target, const KnownLocks& locks) {
  std::size_t limit = SIZE_MAX;
  for (std::size_t index = 0; index < target.size(); ++index) {
    if (const auto& greeting = target.server(index).greeting) {
      limit = std::min(limit, greeting->store.holders_max.value_or(limit));
    }
  }
  for (const auto& [name, holders] : locks.held) {
    if (holders.size() > limit) {
      return fail(
          Errc::bad_config,
          fmt::format("the lock {} has {} holders, but SSH servers that do not have dex-lock "
                      "installed support at most {} per lock. Nothing was changed. Wait until the "
                      "lock has fewer holders, or move to native servers",
                      name, holders.size(), limit));
    }
  }
  return {};
}

// Fails if a server cannot hold the locks: it has too little disk space, it is not writable, or it
// stores plain files and a lock has more holders than those allow.
Result<void> check_capacity(BlockingQueries& target, const KnownLocks& locks) {
  TRY(check_holders_fit(target, locks));
  std::vector<std::string> problems;
  for (std::size_t index = 0; index < target.size(); ++index) {
    const ConnectionState& one = target.server(index);
    target.ask(index, AskFacts{}, [&](const Told& reply) {
      const auto* facts = std::get_if<ServerFacts>(&reply);
      if (auto shortage = facts ? disk_shortage(one.shown, *facts, disk_need(one, locks)) : "";
          !shortage.empty()) {
        problems.push_back(std::move(shortage));
      }
    });
    target.ask(index, TryCommit{}, [&problems](const Told& reply) {
      if (const auto* fault = std::get_if<Fault>(&reply);
          fault && (fault->kind == FaultKind::full || fault->kind == FaultKind::denied)) {
        problems.push_back(fault->text);
      }
    });
  }
  target.settle();
  return problems.empty()
             ? Result<void>()
             : fail(Errc::store_full,
                    fmt::format("some of the new lock servers cannot store the locks, so nothing "
                                "was changed | "
                                "{} | fix these servers, or remove them from lock_servers",
                                fmt::join(problems, " | ")));
}

// Fails if a server does not reply, because it may be closed for a migration. It could then never
// enter the new epoch. A server that refuses the request has no entry in the result.
Result<std::map<std::size_t, ServerFacts>> facts_of_new_members(BlockingQueries& target) {
  std::map<std::size_t, ServerFacts> found;
  std::map<std::size_t, std::string> unanswered;
  for (std::size_t index = 0; index < target.size(); ++index) {
    unanswered[index] = target.server(index).shown + ": no answer";
    target.ask(index, AskFacts{}, [&, index](const Told& reply) {
      if (const auto* facts = std::get_if<ServerFacts>(&reply)) {
        found.emplace(index, *facts);
      }
      const auto* fault = std::get_if<Fault>(&reply);
      if (fault == nullptr || fault->kind != FaultKind::unreachable) {
        unanswered.erase(index);
      }
    });
  }
  target.settle();
  if (unanswered.empty()) {
    return found;
  }
  std::string text = "some lock servers stopped replying during the checks, so nothing was changed";
  for (const auto& [index, line] : unanswered) {
    text += " | " + line;
  }
  // The last check before sealing reports a lost server with the same code.
  return fail(Errc::bad_config, text + " | check these servers, then run the command again");
}

// A change that seals only some of the old servers stops every lock, so this fails if a server is
// closed for a migration, or if fewer than `needed` have the space to enter a new epoch.
Result<void> check_can_be_sealed(BlockingQueries& present, std::span<const std::size_t> voters,
                                 std::size_t needed, const KnownLocks& locks,
                                 BlockingQueries& target) {
  std::set<std::string> closed;
  std::vector<std::string> full;
  const auto old_facts = present.facts();
  TRY_ASSIGN(const auto new_facts, facts_of_new_members(target));
  for (BlockingQueries* servers : {&present, &target}) {
    for (const auto& [index, facts] : servers == &present ? old_facts : new_facts) {
      const ConnectionState& one = servers->server(index);
      if (const auto where_to = closed_fact_of(facts)) {
        closed.insert(one.shown + ": " + closed_store_text(*where_to));
      }
      const bool is_source = servers == &present && std::ranges::count(voters, index) > 0 &&
                             one.greeting->identity.active && !locks.unreadable.contains(index);
      if (auto shortage = disk_shortage(one.shown, facts, disk_need(one, {}));
          is_source && !shortage.empty()) {
        full.push_back(std::move(shortage));
      }
    }
  }
  if (!closed.empty()) {
    return fail(Errc::bad_config,
                fmt::format("the lock servers cannot be changed during a migration, so nothing was "
                            "changed | {} | {} with a configuration that lists these servers",
                            fmt::join(closed, " | "), kGiveUpAdvice));
  }
  if (voters.size() < needed + locks.unreadable.size() + full.size()) {
    return fail(
        Errc::store_full,
        fmt::format("too few of the current lock servers have enough disk space for the change, so "
                    "nothing was changed | {} | free up some space, then run the command again",
                    fmt::join(full, " | ")));
  }
  return {};
}

using std::chrono::milliseconds;

// A plain-file store needs several seconds to list 100,000 locks.
constexpr QueryLimits kSurveyLimits{.answer = milliseconds(60'000),
                                    .connect = kPlanningLimits.connect};

// What a change takes at least, and for each lock: in a native store, in plain files.
constexpr milliseconds kPauseLeast{300};
constexpr std::chrono::microseconds kPausePerLock{30};
constexpr std::chrono::microseconds kPausePerFile{3'000};
constexpr std::chrono::microseconds kPausePerKilobyte{50};
constexpr std::chrono::microseconds kPausePerKilobyteOfFiles{1'000};

// Holders that the lost servers alone knew have the usual lease, or one like those that are known.
constexpr milliseconds kLeastWait{60'000};

// Without `sync FILE`, a plain-file store syncs through a slower program.
milliseconds extra_sync_time(const BlockingQueries& target, const KnownLocks& locks) {
  constexpr milliseconds kSlowSyncPerLock{10};
  for (std::size_t index = 0; index < target.size(); ++index) {
    const ConnectionState& one = target.server(index);
    for (const char* method : {"fsync", "dd", "perl", "python"}) {
      if (stores_plain_files(one) && one.greeting->sync == method) {
        return kSlowSyncPerLock * static_cast<std::int64_t>(locks.names.size());
      }
    }
  }
  return {};
}

milliseconds estimated_pause(const KnownLocks& locks, bool plain_files) {
  const auto for_locks = (plain_files ? kPausePerFile : kPausePerLock) * locks.names.size();
  const auto for_bytes =
      (plain_files ? kPausePerKilobyteOfFiles : kPausePerKilobyte) * (locks.bytes / 1000);
  return kPauseLeast + std::chrono::ceil<milliseconds>(for_locks + for_bytes);
}

// Every member is loaded afresh in the next epoch, so a change also repairs damaged records.
void plan_repairs(const BlockingQueries& present, const KnownLocks& locks, std::size_t readable,
                  std::size_t needed, ReconfigurationPlan& plan) {
  std::size_t repaired = 0;
  for (const auto& [name, servers] : locks.damaged_on) {
    const auto damaged = static_cast<std::size_t>(std::ranges::count_if(
        servers, [&locks](std::size_t server) { return !locks.unreadable.contains(server); }));
    if (readable < needed + damaged) {
      plan.to_freeze.push_back(name);
    } else {
      ++repaired;
    }
  }
  if (repaired > 0) {
    plan.notes.push_back(fmt::format(
        "locks that are damaged on some servers and will be restored from the others: {}",
        repaired));
  }
  for (const auto& [server, why] : locks.unreadable) {
    plan.notes.push_back(
        fmt::format("the locks on {} cannot be read ({})", present.server(server).shown, why));
  }
  plan.changes = plan.changes || (locks.has_damage && readable >= needed);
}

// This host and the unknown holders may all have the least accurate clocks that are supported.
milliseconds wait_for_leases(const KnownLocks& locks, const ReconfigurationOptions& options) {
  const Nanoseconds unknown_holders =
      options.longest_timeout
          ? observation_time({.lease = *options.longest_timeout, .drift_ppm = kWideDriftPpm}, true,
                             kWideDriftPpm)
          : Nanoseconds(kLeastWait);
  return std::chrono::ceil<milliseconds>(std::max(unknown_holders, locks.longest_lease));
}

}  // namespace

Result<void> survey_locks(BlockingQueries& present, std::span<const std::size_t> voters,
                          const Group& group, BlockingQueries& target,
                          const ReconfigurationOptions& options, ReconfigurationPlan& plan) {
  present.set_limits(kSurveyLimits);
  KnownLocks locks = LockSurvey(present, options).run(voters);
  const std::size_t needed = majority(options.from_minority ? voters.size() : group.members.size());
  const std::size_t readable = voters.size() - locks.unreadable.size();
  if (readable < needed && plan.changes) {
    std::string text =
        fmt::format("the locks can be read from only {1} of the current lock servers ({0} needed)",
                    needed, readable);
    for (const auto& [server, why] : locks.unreadable) {
      text += " | " + why;
    }
    return fail(Errc::no_quorum,
                text + " | nothing was changed; fix these servers, then run the command again");
  }
  plan_repairs(present, locks, readable, needed, plan);
  plan.locks = locks.names.size();
  plan.held = locks.held.size();
  plan.pause = estimated_pause(locks, uses_plain_files(target) || uses_plain_files(present)) +
               extra_sync_time(target, locks);
  for (const auto& [name, holders] : locks.held) {
    // A holder renews every fifth of its lease.
    if (std::ranges::any_of(holders, [&plan](const Holder& holder) {
          return holder.terms.lease * 4 / 5 <= plan.pause;
        })) {
      plan.too_brief.push_back(name);
    }
  }
  if (plan.changes) {
    TRY(check_capacity(target, locks));
    TRY(check_can_be_sealed(present, voters, needed, locks, target));
  }
  if (options.from_minority) {
    plan.wait = wait_for_leases(locks, options);
    plan.doubtful = std::move(locks.names);
  }
  return {};
}

}  // namespace dexlock
