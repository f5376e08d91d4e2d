// The objects of a simulated S3 server, with the quirks that real servers have.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "client/backends/s3/rules/bucket.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

class SimulatedBucket {
 public:
  explicit SimulatedBucket(Simulation& sim) : sim_(sim) {}

  [[nodiscard]] BucketObject get(const std::string& key);
  // The error store_busy stands for the status 429.
  [[nodiscard]] Result<BucketWrite> put(const std::string& key, const std::string& if_match,
                                        const std::string& body);
  // A deletion has no condition.
  void remove(const std::string& key) { objects.erase(key); }

  std::map<std::string, BucketObject> objects;
  std::uint64_t gets = 0;
  std::uint64_t puts = 0;

 private:
  [[nodiscard]] bool is_met(const std::string& key, const std::string& if_match) const;

  Simulation& sim_;
  std::map<std::string, Nanoseconds> limited_until_;
};

}  // namespace dexlock::sim
