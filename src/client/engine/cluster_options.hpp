// Which servers a client connects to, and how.
//
// Threads: a plain value.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client/config/client_context.hpp"
#include "client/engine/change_completion.hpp"

namespace dexlock {

struct ClusterOptions {
  Config config;
  std::optional<std::string> remembered_group;
  StatePath link_state = {};       // See HostMemory.
  KeeperAccess* keeper = nullptr;  // It must outlive the cluster.
  bool forms_group = true;         // Without this, the cluster creates no stores either.
  bool retires_servers = true;     // It retires the former members that it comes across.
  ChangeCompleter complete_change = {};
  std::chrono::milliseconds request_limit{5000};  // ReplyLimits extends this for a slow server.
  // This bounds the memory that an unreachable server can cost, for each kind of traffic.
  std::size_t pending_max = 32768;
  // If `config` has a later list than the configured one, these are the configured list and the
  // epoch of the later one. The configured addresses are tried for missing members.
  std::vector<ServerEntry> listed = {};
  std::optional<Epoch> known_epoch = {};
  // If this is set, no store is created, and it is the error for servers without a group.
  std::string forming_refusal = {};
};

// Returns the options that lead to the group which this host remembers for its configured list.
[[nodiscard]] ClusterOptions cluster_options(const ClientContext& context);

}  // namespace dexlock
