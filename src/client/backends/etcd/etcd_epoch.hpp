// Moves the group in an etcd cluster to a later epoch. One write to the group's key raises all
// tokens. The records are rewritten afterward, because clients up to version 0.3.0 refuse a record
// of an earlier epoch.
//
// Threads: the event loop's. The handler is not called once `calls` has been destroyed.
#pragma once

#include <chrono>
#include <string>

#include "client/backends/etcd/etcd_calls.hpp"
#include "client/backends/etcd/etcd_trouble.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

struct EtcdRaise {
  EtcdSaid said;
  std::string incarnation;  // The group's key must still have this one.
  Epoch least;
  std::chrono::seconds idle{};
};

// `handler` receives a Pong or a Fault. Repeating the call completes one that was interrupted.
void raise_etcd_epoch(Runtime& runtime, EtcdCalls& calls, EtcdRaise raise,
                      Link::ToldHandler handler);

}  // namespace dexlock
