// Finds out which server is at each of a set of addresses. A cluster uses it while a member is
// unreachable, because the member may still be reachable at another address.
//
// Invariants:  a probe only reads the server's identity, and creates no store;
//              each address is probed with its own back-off.
// Threads:     the event loop's.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/config/config.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

class AddressSearch {
 public:
  using Clock = std::chrono::steady_clock;

  struct Handlers {
    // A server answered at `entry`, `took` after the connection was opened.
    std::function<void(const ServerEntry& entry, const ServerIdentity&, Clock::duration took)>
        on_found;
    std::function<void()> on_settled;  // is_under_way() may have become false.
  };

  // `config` says how to connect. Its list of servers is not used.
  AddressSearch(Runtime& runtime, Config config, Handlers handlers);

  // Probes these addresses from now on, and no others. Handlers may call this.
  void probe(const std::vector<ServerEntry>& entries);
  // Returns true while the first probe of an address is running, but only for a few seconds.
  [[nodiscard]] bool is_under_way() const;

 private:
  struct Probe {
    ServerEntry entry;
    std::unique_ptr<Link> link;
    bool wanted = false;
    bool running = false;
    bool awaited = false;
    unsigned tries = 0;
    Clock::time_point started{};
    Clock::time_point due{};  // The time of the next try, or the deadline of the running one.
  };

  Probe& probe_of(const ServerEntry& entry);
  void end(Probe& probe);
  void schedule();
  void on_timer();

  Runtime& runtime_;
  Config config_;
  Handlers handlers_;
  std::map<std::string, Probe> probes_;  // Never erased, because a link may be in its handler.
  Timer timer_;
};

}  // namespace dexlock
