// The check of dex-lock doctor for locks that are outgrowing a server of version 0.5.0 or earlier.
// Such a server cannot vote on a lock whose rounds have passed kReleasedRoundMax.
//
// Threads: as BlockingQueries.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/admin/blocking_queries.hpp"
#include "client/admin/lock_sights.hpp"
#include "dexlock/examination.hpp"

namespace dexlock {

class RoundLimitCheck {
 public:
  // Call this for every lock.
  void add(const std::string& name, const std::vector<ShownState>& shown);
  // Returns a finding if a lock has used half of the rounds that this server can store. The check
  // changes nothing on the server.
  [[nodiscard]] std::optional<Diagnosis> examine(BlockingQueries& queries,
                                                 std::size_t server) const;

 private:
  std::string busiest_;
  std::uint64_t round_ = 0;
};

}  // namespace dexlock
