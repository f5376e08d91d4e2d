// Makes a simulated server refuse a prepare that is too far above its promise, as servers up to
// version 0.5.0 do. A run has too few rounds to reach their real step, so it uses a small one.
//
// Threads: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <variant>
#include <vector>

#include "server/store_turns.hpp"

namespace dexlock::sim {

class RoundStep {
 public:
  // Moves each prepare that is too far beyond the shipped limit, so the shipped code answers `far`.
  void enforce(std::vector<StoreJob>& jobs, std::uint64_t step) {
    for (StoreJob& job : jobs) {
      auto* numbered = std::get_if<NumberedRequest>(&job.what);
      auto* asked = numbered != nullptr ? std::get_if<KeyRequest>(&numbered->line) : nullptr;
      auto* prepare = asked != nullptr ? std::get_if<Prepare>(&asked->request) : nullptr;
      if (prepare == nullptr) {
        continue;
      }
      std::uint64_t& promised = promised_[asked->key];
      if (prepare->ballot.round > promised + step) {
        prepare->ballot.round += 2 * kRoundStepMax;
      } else {
        promised = std::max(promised, prepare->ballot.round);
      }
    }
  }

  void on_reply(const KeyRequest& asked, const ServerReply& reply) {
    if (const auto* answer = std::get_if<Answer>(&reply)) {
      promised_[asked.key] = answer->state.promised.round;
    }
  }

 private:
  std::map<std::string, std::uint64_t> promised_;  // This has the latest round of each lock.
};

}  // namespace dexlock::sim
