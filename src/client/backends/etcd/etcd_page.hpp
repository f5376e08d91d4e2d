// Answers ListLocks with range reads: one for the names, and then one transaction for each part of
// the page. The results bypass EtcdRequests, so they never become the basis of a write.
//
// Threads: the event loop's.
#pragma once

#include <cstdint>

#include "client/backends/etcd/etcd_calls.hpp"
#include "client/backends/etcd/etcd_trouble.hpp"
#include "client/engine/link.hpp"

namespace dexlock {

struct EtcdPageSource {
  Runtime& runtime;
  EtcdCalls& calls;
  EtcdSaid said;
  // States are listed only while the group's key has this revision in this cluster.
  EtcdCompare group;
  std::uint64_t cluster = 0;
};

void read_etcd_page(EtcdPageSource source, const ListLocks& asked, Link::ToldHandler handler);

}  // namespace dexlock
