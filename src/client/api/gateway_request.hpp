// The text that a shell client and a gateway exchange. See docs/internals/wire.md.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "client/ops/gateway_call.hpp"

namespace dexlock {

struct GatewayRequest {
  GatewayCall call;
  std::string lock_servers;  // These two are the contents of the client's configuration files.
  std::string remote_path;
  bool has_other_gateways = false;
  bool is_group_configured = false;  // Otherwise, `call.group` comes from an earlier reply.
  bool only_looks = false;           // The call must not form a group.
};

[[nodiscard]] Result<GatewayRequest> parse_gateway_request(std::string_view text);
[[nodiscard]] std::string gateway_reply_text(const GatewayReply& reply);

}  // namespace dexlock
