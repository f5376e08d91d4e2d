// What a link remembers of one lock, shared by all its requests, so that most of them need no look
// before they write.
//
// Threads: none.      Never does: I/O, clock reads.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "protocol/paxos/single_acceptor.hpp"

namespace dexlock {

struct EtcdMemory {
  std::optional<EtcdSight> known;        // the newest
  std::uint64_t known_by = 0;            // the number of the call that showed it
  std::uint64_t calls = 0;               // numbered from 1
  std::int64_t posted_at = 0;            // the revision of the newest answer to a Post
  bool posts_unsure = false;             // some ticket may come yet
  std::chrono::milliseconds noted = {};  // when a hold that ended was last written down
  // This is the latest read of a long queue, and the number of its call. While the lock is busy,
  // events overtake most reads, so `known` would rarely be recent enough to share.
  std::optional<EtcdSight> shared;
  std::uint64_t shared_by = 0;
  SingleAcceptor acceptor;
};

// What a watch tells: the record is `value` since `revision`. What is known then has tickets that
// may be older, but none that were used up. False: it has to be read.
[[nodiscard]] bool learn_record(Epoch epoch, const std::string& value, std::int64_t revision,
                                EtcdMemory& memory);

}  // namespace dexlock
