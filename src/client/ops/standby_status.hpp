// Records between an owner's calls that it is waiting for a lock. See ConnectionPurpose. Its place
// in the queue cannot show that, because get-lock has none on plain SSH servers.
//
// Threads: the event loop's, during the owner's turn.
#pragma once

#include <chrono>

#include "client/engine/cluster.hpp"
#include "client/host/owner_state.hpp"

namespace dexlock {

class StandbyStatus {
 public:
  StandbyStatus(Cluster& cluster, const OwnerState& state)
      : cluster_(cluster),
        state_(state),
        applies_(any_server(cluster.config(), &Capabilities::logs_in_slowly)),
        until_(applies_ ? state.waits_until() : std::chrono::seconds()) {}

  [[nodiscard]] ConnectionPurpose purpose() const {
    if (cluster_.runtime().now().boot >= until_) {
      return {};
    }
    return {ConnectionPurpose::Kind::standby, cluster_.servers().remembered_group().value_or("")};
  }

  // The status lasts for three steps and 30 to 60 seconds, so that few calls have to write it.
  void note_waiting(std::chrono::milliseconds step) const {
    const auto due =
        std::chrono::floor<std::chrono::seconds>(cluster_.runtime().now().boot + 3 * step);
    if (applies_ && until_ < due + kReusedAgeMax / 2) {
      state_.set_waits_until(due + kReusedAgeMax);
    }
  }

  void clear() const {
    if (until_.count() != 0) {
      state_.set_waits_until({});
    }
  }

 private:
  Cluster& cluster_;
  const OwnerState& state_;
  bool applies_;
  std::chrono::seconds until_;
};

}  // namespace dexlock
