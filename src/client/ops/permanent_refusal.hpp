// Decides whether a waiting request should fail, because waiting cannot help.
//
// Threads: the event loop's.
#pragma once

#include <optional>
#include <string>

#include "client/engine/engine.hpp"
#include "client/engine/quorum_status.hpp"

namespace dexlock {

class PermanentRefusal {
 public:
  explicit PermanentRefusal(Engine& engine) : engine_(engine) {}

  // `name` is null if this request has not used its lock yet. Released commands treat these errors
  // as an outage, so they keep that exit status. Unless the store is full, they also keep waiting
  // for an operator, and print the reason meanwhile.
  [[nodiscard]] std::optional<Error> find(const std::string* name) {
    const auto error = name != nullptr ? permanent_error(engine_.cluster(), *name) : std::nullopt;
    if (engine_.serves_application()) {
      return error ? error : find_reset();
    }
    return error && error->code == Errc::store_full
               ? std::optional(Error{Errc::no_quorum, error->text})
               : std::nullopt;
  }

 private:
  // An operator may have repaired the store since an earlier request received its handshake.
  std::optional<Error> find_reset() {
    Cluster& cluster = engine_.cluster();
    if (!cluster.servers().capabilities(0).hides_group ||
        !cluster.discovery().has_lost_majority()) {
      return std::nullopt;
    }
    if (has_old_handshake()) {
      renewal_.set_after(std::chrono::milliseconds(0));
      return std::nullopt;
    }
    const ConnectionState& state = cluster.servers()[0].state;
    return state.connected ? std::optional(Error{Errc::bad_config,
                                                 cluster.servers().assembly().lost_majority()})
                           : std::nullopt;
  }

  [[nodiscard]] bool has_old_handshake() const {
    const ConnectionState& state = engine_.cluster().servers()[0].state;
    return state.connected && state.opened < began_;
  }

  Engine& engine_;
  const SteadyTime began_ = engine_.runtime().steady_now();
  Timer renewal_{engine_.runtime(), [this] {
                   if (has_old_handshake()) {
                     engine_.cluster().discovery().renew_handshake(0);
                   }
                 }};
};

}  // namespace dexlock
