// Evaluates what one endpoint of an etcd cluster reports about itself.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "dexlock/examination.hpp"

namespace dexlock {

struct EtcdEndpoint {
  std::string name;
  std::string trouble;  // empty: it answers
  std::string version;
  std::string cluster;
  std::uint64_t bytes = 0;  // of its database
  std::vector<std::string> alarms;
};

[[nodiscard]] Diagnosis judged_endpoint(const EtcdEndpoint& endpoint);

}  // namespace dexlock
