// dex-lock metrics prints the state of jobs, locks, servers and failover packages for Prometheus.
//
// Threads: one.
#pragma once

#include <chrono>
#include <span>
#include <string>

namespace dexlock {

// `words` does not include the command's own name.
[[nodiscard]] int metrics_command(std::span<const std::string> words);

// Watches the holders for up to `watch`, prints the metrics, and returns the exit status.
[[nodiscard]] int print_metrics(std::chrono::milliseconds watch = {});

}  // namespace dexlock
