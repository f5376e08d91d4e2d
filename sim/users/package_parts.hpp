// What a package consists of on one host: its file, which changes whenever somebody edits it, and
// what is up, started by the file of then.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "failover/rules/stops_due.hpp"

namespace dexlock::sim {

class PackageParts {
 public:
  // A supervisor begins. `forgets`: planted, it knows of nothing but the file.
  void read_file(std::uint64_t edition, bool forgets) {
    file_ = {part("all"), part("of edition " + std::to_string(edition))};
    stops_ = forgets ? file_ : stops_due(stops_, file_);
  }
  // Nothing is up, and nothing of earlier files is this host's business any more.
  void on_standby() { stops_ = file_; }

  void start() {
    for (const PackageStep& step : file_) {
      up_.insert(step.label);
    }
  }
  // False: something is still up.
  bool stop() {
    for (const PackageStep& step : stops_) {
      up_.erase(step.label);
    }
    return up_.empty();
  }
  void clear() { up_.clear(); }

 private:
  static PackageStep part(const std::string& name) {
    return {.label = name, .words = {name}, .settings = {}, .limit = {}};
  }

  std::vector<PackageStep> file_;
  std::vector<PackageStep> stops_;
  std::set<std::string> up_;
};

}  // namespace dexlock::sim
