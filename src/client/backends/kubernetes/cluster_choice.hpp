// A kubernetes:// address leads to whichever cluster the kubeconfig selects. A process makes that
// choice once for each address and environment, and passes it on to the commands that it runs.
//
// Threads: any. No function contacts a server.
#pragma once

#include <string>
#include <vector>

#include "client/config/server_entry.hpp"

namespace dexlock {

// Replaces the adapter's address of a Kubernetes entry with the pinned address that
// client/backends/kubernetes/plugin/kube_address.hpp describes. Returns true if this call has made
// the choice.
//
// If no choice is possible, the address becomes empty. The link then reports the cause as a problem
// of the server, so commands such as status still print their reports.
bool choose_cluster(ServerEntry& entry);

// Returns "the namespace NAME at URL", or an empty text if the entry has no pinned address.
[[nodiscard]] std::string chosen_cluster(const ServerEntry& entry);
[[nodiscard]] bool has_inherited_cluster(const ServerEntry& entry);

// Adds the variable that passes this process's choices on to a command, if there are any.
void add_cluster_choices(std::vector<std::string>& settings);

}  // namespace dexlock
