#include "sim/cas/simulated_bucket.hpp"

#include <chrono>

#include "base/digest.hpp"

namespace dexlock::sim {

BucketObject SimulatedBucket::get(const std::string& key) {
  ++gets;
  const auto found = objects.find(key);
  return found == objects.end() ? BucketObject{} : found->second;
}

bool SimulatedBucket::is_met(const std::string& key, const std::string& if_match) const {
  const BucketQuirks& quirks = sim_.scenario.bucket;
  const auto found = objects.find(key);
  if (found == objects.end()) {
    return if_match.empty() || quirks.matches_absent || quirks.ignores_if_match;
  }
  if (if_match.empty()) {
    return quirks.ignores_if_none_match;
  }
  const std::string& etag = found->second.etag;
  return quirks.ignores_if_match || if_match == (quirks.needs_bare_etags ? etag : '"' + etag + '"');
}

Result<BucketWrite> SimulatedBucket::put(const std::string& key, const std::string& if_match,
                                         const std::string& body) {
  ++puts;
  const BucketQuirks& quirks = sim_.scenario.bucket;
  if (quirks.limits_rate && !sim_.healed && sim_.now() < limited_until_[key]) {
    return fail(Errc::store_busy, "the server is limiting the rate of requests");
  }
  const bool holds = is_met(key, if_match);
  if (!holds || sim_.fault(quirks.conflict)) {
    sim_.counts.add(Seen::cas_races_lost);
    return BucketWrite{.etag = {}, .has_failed_condition = !holds && objects.contains(key)};
  }
  limited_until_[key] = sim_.now() + std::chrono::seconds(1);
  objects[key] = {sha256_hex(body), body};
  return BucketWrite{.etag = objects[key].etag};
}

}  // namespace dexlock::sim
