// What a request does in etcd, as transactions. Each compares all that it rests on: it takes effect
// over the very state that was seen, or not at all.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "client/backends/etcd/rules/service.hpp"
#include "protocol/paxos/acceptor.hpp"
#include "protocol/wire/where.hpp"

namespace dexlock {

// Of so many that are granted the lock at once the tickets go with that write; then a transaction
// stays small.
inline constexpr std::size_t kEtcdUsedUpMax = 32;

// One lock in its cluster, as a request comes to it.
struct EtcdPlace {
  Where where;
  EtcdKeys keys;
  std::string server;                        // for messages
  EtcdCompare group;                         // the group as it was when the link was opened
  std::uint64_t cluster = 0;                 // id
  std::chrono::milliseconds wall_time = {};  // for people
  std::int64_t told_from = 0;  // for a Read: a member has told of this revision, and will do
};

// Reads the lock whole, and last the key of the group. So does each of the others unless it says
// otherwise.
[[nodiscard]] EtcdTxn reading_txn(const EtcdPlace& place);

// Makes the record, without a value.
[[nodiscard]] EtcdTxn making_txn(const EtcdPlace& place);

// A waiter has just read the lock when it posts its first ticket, or when it polls in its sleep.
// Such a post therefore reads nothing, unless `must_read` is set.
[[nodiscard]] EtcdTxn posting_txn(const EtcdPlace& place, const EtcdSight& seen, const Post& post,
                                  bool must_read);

[[nodiscard]] EtcdTxn beating_txn(const EtcdPlace& place, const EtcdSight& seen,
                                  const Heartbeat& heartbeat);

// The record as `next`, by writing_txn().
struct EtcdWrite {
  const EtcdSight& seen;
  const Durable& next;
  bool nobody_waits = false;            // and if somebody has come to wait since, it fails
  std::optional<FencingToken> evicted;  // if that one has sent a heartbeat since, it fails
  bool has_lost = false;                // a race
  std::chrono::milliseconds noted{};    // when a hold that ended was last written down
};
struct EtcdWriting {
  EtcdTxn txn;     // reads the tickets if it grants the lock to one that did not wait
  EtcdSight then;  // once that has succeeded, but for revisions
  std::chrono::milliseconds noted{};
};
[[nodiscard]] EtcdWriting writing_txn(const EtcdPlace& place, const EtcdWrite& write);

}  // namespace dexlock
