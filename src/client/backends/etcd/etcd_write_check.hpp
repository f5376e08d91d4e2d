// Answers TryCommit on etcd. It writes the keys of a new lock under a reserved name, and
// deletes them again. A short etcd lease removes them if the client is killed in between.
//
// Threads: the event loop's. The handler is not called once `calls` has been destroyed.
#pragma once

#include "client/backends/etcd/etcd_calls.hpp"
#include "client/backends/etcd/etcd_trouble.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

// `handler` receives CommitTook or a Fault. Without a group, the check includes the permission to
// create one.
void check_etcd_writing(Runtime& runtime, EtcdCalls& calls, EtcdSaid said, bool has_group,
                        Link::ToldHandler handler);

}  // namespace dexlock
