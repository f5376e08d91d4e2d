// One ssh call from a shell client to a gateway, with the faults that can strike it.
//
// Threads: none.
#pragma once

#include <functional>

#include "client/ops/gateway_call.hpp"
#include "sim/runtime/host.hpp"

namespace dexlock::sim {

using GatewayHandler = std::function<void(const Result<GatewayReply>&)>;

// Runs `call` in a new process on `gateway`, even if the caller has given up by then. The handler
// runs at most once, outside any process.
void send_gateway_call(Host& gateway, const GatewayCall& call, const GatewayHandler& handler);

}  // namespace dexlock::sim
