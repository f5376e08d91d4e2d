// Checks that a network address always reaches the same server, before a group is formed from that
// address alone. A load balancer or a Kubernetes Service in front of several servers would
// otherwise make each server a group of its own, with its own holder for every lock.
//
// The check opens several connections at the same time and compares the stores that answer. It
// cannot detect a balancer that sends all connections of one client to the same server.
//
// Threads: the event loop's.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/config/config.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

class SingleAddressCheck {
 public:
  using Done = std::function<void(const Result<void>&)>;

  // `incarnation` is the store that the first connection reached. `done` is called once, from the
  // loop, with bad_config if another store answers. A connection that fails, or that does not
  // answer within `limit`, proves nothing and is ignored.
  SingleAddressCheck(Runtime& runtime, const Config& config, std::string incarnation,
                     std::chrono::milliseconds limit, Done done);

 private:
  void on_answer(std::size_t index, bool same);
  void finish(const Result<void>& result);

  std::string address_;
  std::string incarnation_;
  Done done_;
  std::vector<std::unique_ptr<Link>> links_;
  std::vector<bool> answered_;
  Timer timer_;
};

}  // namespace dexlock
