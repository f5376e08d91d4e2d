// The input and output of a kubeconfig's credential plugin. No error quotes the plugin's stdout.
//
// Threads: functions without state.      Never does: I/O, clock reads.
#pragma once

#include <chrono>
#include <ctime>
#include <optional>
#include <string>

#include "client/backends/kubernetes/plugin/kubeconfig.hpp"

namespace dexlock {

struct PluginCredentials {
  std::string token;
  std::string certificate;
  std::string key;
  std::optional<std::chrono::seconds> refresh_after;  // This is empty if they do not expire.
};

// Returns the value of KUBERNETES_EXEC_INFO.
[[nodiscard]] std::string plugin_input(const KubeContext& context);

// `output` is the result of running the context's plugin.
[[nodiscard]] Result<PluginCredentials> parse_plugin_output(const KubeContext& context,
                                                            const Result<std::string>& output,
                                                            std::time_t now);

}  // namespace dexlock
