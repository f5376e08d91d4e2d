// Answers the steps of `dex-lock prune` on etcd. Removing an idle record has the same effect as its
// expiry, so etcd needs no token floor. See "Tokens never repeat" in docs/internals/etcd.md.
//
// Threads: the event loop's. The handler is not called after `calls` has been destroyed.
#pragma once

#include <string>

#include "client/backends/etcd/etcd_calls.hpp"
#include "client/backends/etcd/etcd_trouble.hpp"
#include "client/engine/link.hpp"
#include "protocol/wire/prune_text.hpp"

namespace dexlock {

// `until` limits the whole step.
void read_etcd_idle_times(EtcdCalls& calls, const EtcdSaid& said, const ReadIdleTimes& step,
                          SteadyTime until, const Link::ToldHandler& handler);

// The step must name at least one lock.
void remove_etcd_records(EtcdCalls& calls, const EtcdSaid& said, Epoch epoch,
                         const RemoveRecords& step, SteadyTime until,
                         const Link::ToldHandler& handler);

}  // namespace dexlock
