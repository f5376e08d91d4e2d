#include "client/backends/etcd/etcd_admin.hpp"

#include <algorithm>
#include <iterator>
#include <memory>
#include <span>
#include <utility>

#include "base/fields.hpp"
#include "base/try.hpp"
#include "client/backends/etcd/etcd_requests.hpp"
#include "client/backends/etcd/etcd_survey.hpp"
#include "client/backends/etcd/rules/etcd_group.hpp"
#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "client/engine/cluster.hpp"
#include "os/wall_time.hpp"
#include "protocol/paxos/later_epoch.hpp"
#include "protocol/record/record_fields.hpp"
#include "protocol/wire/durable_text.hpp"
#include "protocol/wire/past_hold.hpp"

namespace dexlock {
namespace {

// This many of the largest records stay below etcd's default limits of 128 operations and 1.5 MiB.
constexpr std::int64_t kEtcdRecordsPerRewrite = 64;
constexpr int kEtcdRewriteFailuresMax = 20;
// Reading a lock takes four of those operations.
constexpr std::size_t kEtcdLocksPerRemoval = 32;

// etcd refuses a transaction that exceeds --max-txn-ops, and no request reveals that limit. The
// callers therefore repeat a refused transaction with half as many locks.
bool is_txn_refused(const EtcdCalls::Outcome& outcome) {
  return !outcome && outcome.error().kind == EtcdTrouble::Kind::refused;
}

// The history expires after `etcd_idle`, but the record may still have the time of its last run.
std::chrono::seconds idle_time_of(const std::vector<EtcdKeyValue>& record,
                                  const std::vector<EtcdKeyValue>& history,
                                  std::chrono::milliseconds now) {
  std::chrono::seconds idle{kIdleSecondsMax};
  const auto durable = record.empty() ? std::nullopt : parse_durable(record.front().value);
  if (history.empty() && durable && durable->value->last_run) {
    const JobOutcome& run = durable->value->last_run->outcome;
    idle = std::chrono::floor<std::chrono::seconds>(now - unix_time_of(run.started) - run.duration);
  }
  for (const EtcdKeyValue& entry : history) {
    if (const auto hold = parse_past_hold(entry.value); hold && hold->to) {
      idle = std::min(idle, std::chrono::floor<std::chrono::seconds>(now - *hold->to));
    }
  }
  return idle;
}

// Adds the removal of a lock to `txn`, unless the lock has been used since the plan was made.
bool add_removal(const EtcdKeys& keys, const EtcdSight& seen, const Ballot& planned, EtcdTxn& txn) {
  if (seen.record_revision == 0 || seen.durable.accepted != planned ||
      !is_disposable(seen.durable.value) || !seen.ticket_revisions.empty() ||
      !seen.beat_keys.empty()) {
    return false;
  }
  const EtcdRange tickets = keys.tickets();
  const EtcdRange history = keys.pasts();
  txn.compares.push_back({.key = keys.record(), .revision = seen.record_revision});
  txn.compares.push_back(
      {.key = tickets.key, .end = tickets.end, .revision = seen.tickets_revision});
  txn.deletes.push_back({.key = keys.record()});
  txn.deletes.push_back({.key = history.key, .end = history.end});
  return true;
}

// Removes locks with one transaction that reads them, and one that deletes them. If a client uses
// one of the locks in between, the removal starts over for each half, down to single locks.
class EtcdRemoval : public std::enable_shared_from_this<EtcdRemoval> {
 public:
  using Removed = std::expected<std::size_t, EtcdTrouble>;
  using Locks = std::span<const RemoveRecords::Lock>;

  EtcdRemoval(const EtcdAdminParts& link, Epoch epoch, RemoveRecords step,
              std::function<void(Removed)> done)
      : runtime_(link.runtime),
        calls_(link.calls),
        prefix_(link.said.prefix),
        epoch_(epoch),
        step_(std::move(step)),
        done_(std::move(done)) {}

  // Requires at least one lock.
  void start() { remove_in_parts(step_.locks, kEtcdLocksPerRemoval); }

 private:
  void remove_in_parts(Locks locks, std::size_t size) {
    for (std::size_t first = 0; first < locks.size(); first += size) {
      const Locks part = locks.subspan(first, std::min(size, locks.size() - first));
      EtcdTxn reading;
      for (const RemoveRecords::Lock& lock : part) {
        std::ranges::move(sight_ranges({prefix_, lock.name}), std::back_inserter(reading.ranges));
      }
      transact(part, std::move(reading),
               [this, part](const EtcdOutcome& seen) { remove(part, seen); });
    }
  }

  void remove(Locks locks, const EtcdOutcome& seen) {
    const auto ranges_per_lock = std::ssize(seen.ranges) / std::ssize(locks);
    auto ranges = seen.ranges.begin();
    EtcdTxn txn;
    std::size_t count = 0;
    for (const RemoveRecords::Lock& lock : locks) {
      const EtcdKeys keys{prefix_, lock.name};
      const auto sight = sight_of(
          keys, epoch_, {.revision = seen.revision, .ranges = {ranges, ranges + ranges_per_lock}});
      ranges += ranges_per_lock;
      count += sight && add_removal(keys, *sight, lock.accepted, txn) ? 1U : 0U;
    }
    if (count == 0) {
      return;
    }
    transact(locks, std::move(txn), [this, locks, count](const EtcdOutcome& outcome) {
      if (outcome.succeeded && removed_) {
        *removed_ += count;
      } else if (!outcome.succeeded && count > 1) {
        remove_in_parts(locks, (locks.size() + 1) / 2);
      }
    });
  }

  void transact(Locks locks, EtcdTxn txn, std::function<void(const EtcdOutcome&)> then) {
    ++unanswered_;
    calls_.transact(std::move(txn), runtime_.steady_now() + kEtcdAskLimit,
                    [this, self = shared_from_this(), locks,
                     then = std::move(then)](const EtcdCalls::Outcome& outcome) {
                      if (outcome) {
                        then(*outcome);
                      } else if (is_txn_refused(outcome) && locks.size() > 1) {
                        remove_in_parts(locks, (locks.size() + 1) / 2);
                      } else if (removed_) {
                        removed_ = std::unexpected(outcome.error());
                      }
                      if (--unanswered_ == 0) {
                        done_(removed_);
                      }
                    });
  }

  Runtime& runtime_;
  EtcdCalls& calls_;
  const std::string prefix_;
  const Epoch epoch_;
  const RemoveRecords step_;
  const std::function<void(Removed)> done_;
  Removed removed_ = 0;
  std::size_t unanswered_ = 0;
};

class EtcdAdmin final : public ExternalAdmin {
 public:
  EtcdAdmin(EtcdAdminParts parts, std::shared_ptr<const bool> is_open, AdminWait wait)
      : ExternalAdmin(std::move(is_open), std::move(wait)), link_(std::move(parts)) {}

  // One write to the group's key raises all tokens. The records are rewritten afterward, because
  // clients up to version 0.3.0 refuse a record of an earlier epoch. Each write is conditional and
  // is followed by another read, so an unknown outcome does no harm.
  AdminResult<void> raise_epoch(const Where& /*where*/, Epoch least) override {
    // A restored snapshot may be older than the group's key.
    TRY_ASSIGN(const auto incarnation, call<std::string>(link_.find_incarnation));
    const std::string first = link_.said.prefix + "lock/";
    EtcdRange unread = range_of_prefix(first);
    unread.limit = kEtcdRecordsPerRewrite;
    for (int failures = 0;;) {
      EtcdTxn reading;
      reading.ranges = {{.key = link_.said.prefix + "group"}, unread};
      TRY_ASSIGN(const auto seen, read(reading));
      const auto& records = seen.ranges[1];
      TRY_ASSIGN(auto stored, group_in(seen.ranges[0], incarnation));
      const EtcdKeyValue& group_key = seen.ranges[0].front();
      const Epoch epoch = stored.group->epoch;
      EtcdTxn txn;
      txn.compares = {{.key = group_key.key, .revision = group_key.mod_revision}};
      if (epoch < least) {
        stored.group->epoch = least;
        stored.active = true;
        txn.puts = {
            {.key = group_key.key, .value = etcd_group_text(stored)},
            {.key = raised_key(), .value = std::to_string(link_.calls.wall_time().count())}};
      } else if (const auto later = epoch_beyond(epoch, records)) {
        // The group's key was deleted after an earlier raise, which a record has outlived.
        least = Epoch{later->value + 1U};
        unread.key = first;
        continue;
      } else {
        TRY(add_rewrites(records, epoch, unread.key, txn));
      }
      if (!txn.puts.empty()) {
        TRY(write(txn, failures, unread.limit));
      } else if (std::ssize(records) < unread.limit) {
        return {};
      } else {
        unread.key = records.back().key + '\0';
      }
    }
  }

  AdminResult<void> declare_restored(FencingToken /*above*/,
                                     const std::string& /*group*/) override {
    return change_settings({});
  }
  AdminResult<void> change_settings(const FailoverSettings& /*settings*/) override {
    return refusal(FaultKind::refused, "this server does not support the query");
  }

  AdminResult<std::vector<Diagnosis>> examine() override {
    return call<std::vector<Diagnosis>>([&](auto done) {
      survey_etcd_endpoints(link_.calls, link_.endpoints, [done](const auto& endpoints, bool) {
        std::vector<Diagnosis> findings;
        std::ranges::transform(endpoints, std::back_inserter(findings), judged_endpoint);
        done(std::move(findings));
        return true;
      });
    });
  }

  AdminResult<std::vector<std::chrono::seconds>> idle_times(const Where& /*where*/,
                                                            const ReadIdleTimes& step) override {
    // A restored snapshot lacks every later use, so no lock has been idle for longer than this.
    EtcdTxn reading;
    reading.ranges = {{.key = raised_key()}};
    TRY_ASSIGN(const auto raised, read(reading));
    const auto& stored = raised.ranges.at(0);
    const std::chrono::milliseconds raised_at(
        stored.empty() ? 0 : parse_number(stored.front().value, INT64_MAX).value_or(0));
    const auto most = std::chrono::floor<std::chrono::seconds>(link_.calls.wall_time() - raised_at);
    std::vector<std::chrono::seconds> times;
    for (std::size_t count = step.names.size(); times.size() < step.names.size();) {
      count = std::min(count, step.names.size() - times.size());
      EtcdTxn txn;
      for (const std::string& name : std::span(step.names).subspan(times.size(), count)) {
        const EtcdKeys keys{link_.said.prefix, name};
        txn.ranges.push_back({.key = keys.record()});
        txn.ranges.push_back(keys.pasts());
      }
      TRY_ASSIGN(const auto outcome, transact(txn));
      if (is_txn_refused(outcome) && count > 1) {
        count /= 2;
        continue;
      }
      TRY_ASSIGN(const auto seen, named(outcome));
      for (std::size_t at = 0; at < count; ++at) {
        times.push_back(
            std::min(most, idle_time_of(seen.ranges.at(2 * at), seen.ranges.at(2 * at + 1),
                                        link_.calls.wall_time())));
      }
    }
    return times;
  }

  // Removing an idle record has the same effect as its expiry, so etcd needs no token floor.
  AdminResult<std::size_t> remove_locks(const Where& where, const RemoveRecords& step) override {
    if (step.locks.empty()) {
      return 0;
    }
    const auto start = [&](auto done) {
      std::make_shared<EtcdRemoval>(link_, where.epoch, step, done)->start();
    };
    TRY_ASSIGN(const auto removed, call<EtcdRemoval::Removed>(start));
    return named(removed);
  }

 private:
  using Outcome = EtcdCalls::Outcome;
  using KeyValues = std::vector<EtcdKeyValue>;

  [[nodiscard]] std::string raised_key() const { return link_.said.prefix + "raised"; }
  [[nodiscard]] SteadyTime deadline() const { return link_.runtime.steady_now() + kEtcdAskLimit; }
  [[nodiscard]] std::unexpected<Fault> refusal(FaultKind kind, const std::string& why) const {
    return std::unexpected(Fault{kind, link_.said.shown + ": " + why});
  }
  template <class T>
  [[nodiscard]] AdminResult<T> named(const std::expected<T, EtcdTrouble>& result) const {
    return result ? AdminResult<T>(*result) : std::unexpected(fault_of(result.error(), link_.said));
  }

  template <class T, class Start>
  AdminResult<T> call(const Start& start) {
    auto result = await<T>(start);
    return result ? AdminResult<T>(std::in_place, std::move(*result))
                  : AdminResult<T>(refusal(FaultKind::unreachable, "the connection was closed"));
  }
  AdminResult<Outcome> transact(const EtcdTxn& txn) {
    return call<Outcome>([&](auto done) { link_.calls.transact(txn, deadline(), done); });
  }
  AdminResult<EtcdOutcome> read(const EtcdTxn& txn) {
    TRY_ASSIGN(const auto outcome, transact(txn));
    return named(outcome);
  }

  // If the outcome is unknown, this pauses and succeeds, unless that happens too often in a row.
  // If the transaction is refused, this halves the number of `records` for the next one.
  AdminResult<void> write(const EtcdTxn& txn, int& failures, std::int64_t& records) {
    TRY_ASSIGN(const auto outcome, transact(txn));
    if (is_txn_refused(outcome) && records > 1) {
      records /= 2;
      return {};
    }
    failures = outcome ? 0 : failures + 1;
    if (outcome) {
      return {};
    }
    const EtcdTrouble::Kind kind = outcome.error().kind;
    if ((kind != EtcdTrouble::Kind::unknown && kind != EtcdTrouble::Kind::no_lease) ||
        failures >= kEtcdRewriteFailuresMax) {
      return std::unexpected(fault_of(outcome.error(), link_.said));
    }
    TRY(call<bool>([&](auto done) { link_.calls.later([done] { done(true); }); }));
    return {};
  }

  [[nodiscard]] AdminResult<EtcdGroup> group_in(const KeyValues& key,
                                                const std::string& incarnation) const {
    auto stored = key.empty() ? std::nullopt : parse_etcd_group(key.front().value);
    if (!stored || stored->incarnation != incarnation) {
      return refusal(FaultKind::not_member,
                     "its keys were removed or replaced while the tokens were being raised; check "
                     "it with dex-lock status");
    }
    if (!stored->group) {  // After a restore, the group must not start in the first epoch.
      stored->group = Group{.id = group_digest(stored->incarnation + '\n')};
    }
    return *stored;
  }

  static std::optional<Epoch> epoch_beyond(Epoch epoch, const KeyValues& records) {
    for (const EtcdKeyValue& record : records) {
      const auto durable = parse_durable(record.value);
      if (durable && durable->promised.epoch > epoch.value && durable->promised.epoch < kEpochMax) {
        return Epoch{durable->promised.epoch};
      }
    }
    return std::nullopt;
  }

  // Adds a write to `txn` for each record of an earlier epoch, and creates the lease for them.
  AdminResult<void> add_rewrites(const KeyValues& records, Epoch epoch,
                                 const std::string& first_key, EtcdTxn& txn) {
    const IdleLease lease =
        idle_lease(link_.said.prefix, first_key, link_.idle, link_.calls.wall_time());
    for (const EtcdKeyValue& record : records) {
      const auto durable = parse_durable(record.value);
      if (durable && durable->promised.epoch < epoch.value) {
        const bool expires = may_expire(*durable);
        txn.compares.push_back({.key = record.key, .revision = record.mod_revision});
        txn.puts.push_back({.key = record.key,
                            .value = durable_text(in_epoch(*durable, epoch)),
                            .term = expires ? EtcdTerm::idle : EtcdTerm::never,
                            .lease = expires ? lease.id : 0});
      }
    }
    if (!txn.puts.empty()) {
      const auto grant = [&](auto done) {
        link_.calls.grant(lease.id, lease.seconds, deadline(), done);
      };
      TRY_ASSIGN(const auto granted, call<std::expected<std::int64_t, EtcdTrouble>>(grant));
      TRY(named(granted));
    }
    return {};
  }

  const EtcdAdminParts link_;
};

}  // namespace

std::unique_ptr<ExternalAdmin> make_etcd_admin(EtcdAdminParts parts,
                                               std::shared_ptr<const bool> is_open,
                                               AdminWait wait) {
  return std::make_unique<EtcdAdmin>(std::move(parts), std::move(is_open), std::move(wait));
}

}  // namespace dexlock
