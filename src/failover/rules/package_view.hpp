// What is known of a package on all hosts: what operators want, what each supervisor has said last,
// and under which token the package's lock is held.
//
// Threads: plain values.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "failover/rules/package_records.hpp"

namespace dexlock {

struct HostView {
  std::string name;
  bool alive = false;      // its supervisor is there, as far as is known: its lease is not over
  bool confirmed = false;  // and a sign of life was seen just now
  bool guarded = false;    // its guard holds the package's lock, with a supervisor or without
  std::chrono::milliseconds silent{};  // at least so long none was seen
  HostReport report;
  // The supervisor has lost its lease, as after a database failover, and cannot report yet.
  bool is_blocked = false;

  // It has the package, or may have it still.
  [[nodiscard]] bool active() const {
    return report.state != PackageState::standby && (alive || guarded);
  }
  // It would take the package if nobody else had it.
  [[nodiscard]] bool can_take() const { return alive && !active() && report.ready; }
};

struct PackageView {
  std::string name;
  std::uint64_t token = 0;  // the package's lock is held under it; 0: it is not
  ControlRecord control;
  std::vector<HostView> hosts;  // by name
  // The package's lock is still moving to these servers, so it may be held on the old ones.
  bool is_arriving = false;
  // Each entry explains why no host can acquire the package's lock, and what to do about it.
  std::vector<std::string> obstacles{};
  // After a database failover, the lock is blocked until a supervisor has waited this long.
  std::optional<std::chrono::milliseconds> wait{};

  // The one that has it, or null. Of two the one that had the lock later: the other has died, and
  // its word is not over yet.
  [[nodiscard]] const HostView* active() const {
    const HostView* latest = nullptr;
    for (const HostView& host : hosts) {
      if (host.active() && (latest == nullptr || host.report.token > latest->report.token)) {
        latest = &host;
      }
    }
    return latest;
  }
  // Nobody has it. Who gets its lock from here on looks first at what operators want.
  [[nodiscard]] bool is_stopped() const {
    const auto stands_by = [](const HostView& one) {
      return one.report.state == PackageState::standby;
    };
    return token == 0 && active() == nullptr &&
           (!is_arriving || (!hosts.empty() && std::ranges::all_of(hosts, stands_by)));
  }
  [[nodiscard]] const HostView* host(const std::string& host_name) const {
    const auto found = std::ranges::find(hosts, host_name, &HostView::name);
    return found == hosts.end() ? nullptr : &*found;
  }
};

using PackageViews = std::map<std::string, PackageView>;  // by name

}  // namespace dexlock
