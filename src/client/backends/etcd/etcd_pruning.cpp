#include "client/backends/etcd/etcd_pruning.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "protocol/wire/past_hold.hpp"

namespace dexlock {
namespace {

// A lock without a history entry has never been held, or not within `etcd_idle`.
std::uint32_t idle_seconds_of(const std::vector<EtcdKeyValue>& history,
                              std::chrono::milliseconds now) {
  std::int64_t idle = kIdleSecondsMax;
  for (const EtcdKeyValue& entry : history) {
    if (const auto hold = parse_past_hold(entry.value); hold && hold->to) {
      idle = std::min<std::int64_t>(
          idle, std::chrono::floor<std::chrono::seconds>(now - *hold->to).count());
    }
  }
  return static_cast<std::uint32_t>(std::max<std::int64_t>(idle, 0));
}

// Returns nothing if the lock has been used since the plan was made.
std::optional<EtcdTxn> removal_of(const EtcdKeys& keys, const EtcdSight& seen,
                                  const Ballot& planned) {
  if (seen.record_revision == 0 || seen.durable.accepted != planned || !is_idle(seen.durable) ||
      !seen.ticket_revisions.empty() || !seen.beat_keys.empty()) {
    return std::nullopt;
  }
  const EtcdRange tickets = keys.tickets();
  const EtcdRange history = keys.pasts();
  EtcdTxn txn;
  txn.compares = {{.key = keys.record(), .revision = seen.record_revision},
                  {.key = tickets.key, .end = tickets.end, .revision = seen.tickets_revision}};
  txn.deletes = {{.key = keys.record()}, {.key = history.key, .end = history.end}};
  return txn;
}

// Collects the results for the locks of one step.
struct EtcdRemovals {
  EtcdSaid said;
  Link::ToldHandler handler;
  PruneReply reply;
  std::size_t left = 0;
  std::optional<Fault> fault = {};

  void finish(std::size_t at, const EtcdCalls::Outcome& outcome, bool was_removal) {
    if (outcome) {
      reply.numbers[at] = was_removal && outcome->succeeded ? 1 : 0;
    } else {
      fault = fault_of(outcome.error(), said);
    }
    if (--left == 0) {
      handler(fault ? Told(*fault) : Told(reply));
    }
  }
};

}  // namespace

void read_etcd_idle_times(EtcdCalls& calls, const EtcdSaid& said, const ReadIdleTimes& step,
                          SteadyTime until, const Link::ToldHandler& handler) {
  EtcdTxn txn;
  for (const std::string& name : step.names) {
    txn.ranges.push_back(EtcdKeys{said.prefix, name}.pasts());
  }
  calls.transact(std::move(txn), until, [&calls, said, handler](const EtcdCalls::Outcome& outcome) {
    if (!outcome) {
      handler(fault_of(outcome.error(), said));
      return;
    }
    PruneReply reply;
    for (const auto& history : outcome->ranges) {
      reply.numbers.push_back(idle_seconds_of(history, calls.wall_time()));
    }
    handler(std::move(reply));
  });
}

void remove_etcd_records(EtcdCalls& calls, const EtcdSaid& said, Epoch epoch,
                         const RemoveRecords& step, SteadyTime until,
                         const Link::ToldHandler& handler) {
  const auto removals = std::make_shared<EtcdRemovals>(
      EtcdRemovals{.said = said,
                   .handler = handler,
                   .reply = {.numbers = std::vector<std::uint32_t>(step.locks.size())},
                   .left = step.locks.size()});
  for (std::size_t at = 0; at < step.locks.size(); ++at) {
    const EtcdKeys keys{said.prefix, step.locks[at].name};
    const auto on_read = [&calls, removals, at, keys, epoch, until,
                          planned = step.locks[at].accepted](const EtcdCalls::Outcome& read) {
      const auto seen = read ? sight_of(keys, epoch, *read) : std::nullopt;
      auto removal = seen ? removal_of(keys, *seen, planned) : std::nullopt;
      if (!removal) {
        removals->finish(at, read, false);
        return;
      }
      calls.transact(std::move(*removal), until, [removals, at](const EtcdCalls::Outcome& removed) {
        removals->finish(at, removed, true);
      });
    };
    EtcdTxn reading;
    reading.ranges = sight_ranges(keys);
    calls.transact(std::move(reading), until, on_read);
  }
}

}  // namespace dexlock
