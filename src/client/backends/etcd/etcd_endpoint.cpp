#include "client/backends/etcd/etcd_endpoint.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "client/backends/etcd/rules/etcd_version.hpp"

namespace dexlock {

Diagnosis judged_endpoint(const EtcdEndpoint& endpoint) {
  const std::string name = "endpoint " + endpoint.name + ": ";
  if (!endpoint.trouble.empty()) {
    return {.grade = Grade::warn,
            .check = "server",
            .text = name + "no answer (" + endpoint.trouble + ")",
            .remedy = "check that etcd member and its network connection"};
  }
  if (std::ranges::any_of(endpoint.alarms,
                          [](const std::string& alarm) { return alarm.contains("CORRUPT"); })) {
    return {.grade = Grade::fail,
            .check = "server",
            .text = fmt::format("{}alarm {}", name, fmt::join(endpoint.alarms, ", ")),
            .remedy = "replace the corrupt etcd member before you disarm the alarm"};
  }
  if (!endpoint.alarms.empty()) {
    return {.grade = Grade::fail,
            .check = "server",
            .text = fmt::format("{}alarm {}", name, fmt::join(endpoint.alarms, ", ")),
            .remedy = "use etcdctl to compact and defragment the database, then disarm the alarm"};
  }
  if (endpoint.version.empty()) {
    return {
        .check = "server",
        .text =
            name + "reachable; etcd reports its version and size only to users with the root role"};
  }
  const bool old = is_too_old(endpoint.version);
  if (!old && is_unsafe_after_crash(endpoint.version)) {
    return {.grade = Grade::warn,
            .check = "server",
            .text = name + "etcd " + endpoint.version +
                    " can lose or repeat writes in a crash, which can lead to two holders",
            .remedy = "upgrade etcd to at least 3.4.21, or 3.5.6 in the 3.5 series"};
  }
  return {.grade = old ? Grade::fail : Grade::ok,
          .check = "server",
          .text = fmt::format("{}etcd {}, database size {:.1f} MB", name, endpoint.version,
                              static_cast<double>(endpoint.bytes) / 1e6),
          .remedy = old ? "upgrade to etcd 3.4 or later" : ""};
}

}  // namespace dexlock
