#include "client/backends/etcd/etcd_epoch.hpp"

#include <cstdint>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "client/backends/etcd/etcd_requests.hpp"
#include "client/backends/etcd/rules/etcd_group.hpp"
#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "client/engine/cluster.hpp"
#include "protocol/paxos/later_epoch.hpp"
#include "protocol/wire/durable_text.hpp"

namespace dexlock {
namespace {

// This many records of the largest size stay below etcd's limits of 128 operations and 1.5 MiB.
constexpr std::int64_t kEtcdRecordsPerRewrite = 64;
constexpr int kEtcdRewriteFailuresMax = 20;

// Each write is conditional and is followed by another read, so an unknown outcome does no harm.
class EtcdEpochChange : public std::enable_shared_from_this<EtcdEpochChange> {
 public:
  EtcdEpochChange(Runtime& runtime, EtcdCalls& calls, EtcdRaise raise, Link::ToldHandler handler)
      : runtime_(runtime),
        calls_(calls),
        raise_(std::move(raise)),
        handler_(std::move(handler)),
        unread_(range_of_prefix(raise_.said.prefix + "lock/")) {
    unread_.limit = kEtcdRecordsPerRewrite;
  }

  void read() {
    EtcdTxn txn;
    txn.ranges = {{.key = raise_.said.prefix + "group"}, unread_};
    calls_.transact(std::move(txn), deadline(),
                    [self = shared_from_this()](const EtcdCalls::Outcome& outcome) {
                      outcome ? self->on_read(outcome->ranges[0], outcome->ranges[1])
                              : self->give_up(outcome.error());
                    });
  }

 private:
  using KeyValues = std::vector<EtcdKeyValue>;

  void on_read(const KeyValues& group_key, const KeyValues& records) {
    auto stored = group_key.empty() ? std::nullopt : parse_etcd_group(group_key.front().value);
    if (!stored || stored->incarnation != raise_.incarnation) {
      handler_(Fault{FaultKind::not_member,
                     raise_.said.shown + ": its keys were removed or replaced while the tokens "
                                         "were being raised; check it with dex-lock status"});
      return;
    }
    if (!stored->group) {  // After a restore, the group must not start in the first epoch.
      stored->group = Group{.id = group_digest(stored->incarnation + '\n')};
    }
    Epoch& epoch = stored->group->epoch;
    EtcdTxn txn;
    txn.compares = {{.key = group_key.front().key, .revision = group_key.front().mod_revision}};
    if (epoch >= raise_.least) {
      rewrite(records, epoch, std::move(txn));
      return;
    }
    epoch = raise_.least;
    stored->active = true;
    txn.puts = {{.key = group_key.front().key, .value = etcd_group_text(*stored)}};
    write(std::move(txn));
  }

  void rewrite(const KeyValues& records, Epoch epoch, EtcdTxn txn) {
    const IdleLease lease =
        idle_lease(raise_.said.prefix, unread_.key, raise_.idle, calls_.wall_time());
    for (const EtcdKeyValue& record : records) {
      const auto durable = parse_durable(record.value);
      if (durable && durable->promised.epoch > epoch.value && durable->promised.epoch < kEpochMax) {
        // The group's key was deleted after an earlier raise, which this record has outlived.
        raise_.least = Epoch{durable->promised.epoch + 1U};
        unread_.key = raise_.said.prefix + "lock/";
        read();
        return;
      }
      if (durable && durable->promised.epoch < epoch.value) {
        const bool expires = is_idle(*durable);
        txn.compares.push_back({.key = record.key, .revision = record.mod_revision});
        txn.puts.push_back({.key = record.key,
                            .value = durable_text(in_epoch(*durable, epoch)),
                            .term = expires ? EtcdTerm::idle : EtcdTerm::never,
                            .lease = expires ? lease.id : 0});
      }
    }
    if (!txn.puts.empty()) {
      calls_.grant(lease.id, lease.seconds, deadline(),
                   [self = shared_from_this(), txn = std::move(txn)](const auto& granted) {
                     granted ? self->write(txn) : self->give_up(granted.error());
                   });
    } else if (std::ssize(records) < kEtcdRecordsPerRewrite) {
      handler_(Pong{});
    } else {
      unread_.key = records.back().key + '\0';
      read();
    }
  }

  void write(EtcdTxn txn) {
    calls_.transact(std::move(txn), deadline(),
                    [self = shared_from_this()](const EtcdCalls::Outcome& outcome) {
                      if (outcome) {
                        self->failures_ = 0;
                        self->read();
                      } else if ((outcome.error().kind == EtcdTrouble::Kind::unknown ||
                                  outcome.error().kind == EtcdTrouble::Kind::no_lease) &&
                                 ++self->failures_ < kEtcdRewriteFailuresMax) {
                        self->calls_.later([self] { self->read(); });
                      } else {
                        self->give_up(outcome.error());
                      }
                    });
  }

  void give_up(const EtcdTrouble& trouble) const { handler_(fault_of(trouble, raise_.said)); }
  [[nodiscard]] SteadyTime deadline() const { return runtime_.steady_now() + kEtcdAskLimit; }

  Runtime& runtime_;
  EtcdCalls& calls_;
  EtcdRaise raise_;
  Link::ToldHandler handler_;
  EtcdRange unread_;
  int failures_ = 0;
};

}  // namespace

void raise_etcd_epoch(Runtime& runtime, EtcdCalls& calls, EtcdRaise raise,
                      Link::ToldHandler handler) {
  std::make_shared<EtcdEpochChange>(runtime, calls, std::move(raise), std::move(handler))->read();
}

}  // namespace dexlock
