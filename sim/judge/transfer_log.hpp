// Tells the transfers of a shell client's hold apart from other grants.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "protocol/record/record.hpp"

namespace dexlock::sim {

class TransferLog {
 public:
  void on_vote(const Record& value);
  // Returns true if each grant between these records has moved the hold that `before` lists.
  [[nodiscard]] bool explains(const Record& before, const Record& after) const;

 private:
  std::set<std::pair<std::string, std::uint64_t>> transfers_;  // These are hold IDs and counts.
};

}  // namespace dexlock::sim
