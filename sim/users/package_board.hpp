// What operators want of the package and what its hosts say of themselves, as the locks of a real
// package have it; and the judge of whether that is obeyed ("wishes").
//
// Threads: none.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "failover/rules/package_view.hpp"
#include "protocol/record/record.hpp"
#include "sim/base/finding.hpp"

namespace dexlock::sim {

class PackageBoard {
 public:
  static constexpr const char* kPackage = "package";

  explicit PackageBoard(Findings& findings) : findings_(findings) {}

  void want(const ControlRecord& control, Nanoseconds now);
  [[nodiscard]] const ControlRecord& wanted() const { return control_; }

  // Its supervisor says so; or is gone, and has said nothing else.
  void report(const std::string& host, const HostReport& report);
  void gone(const std::string& host);

  // What a look shows. `lock`: the record of the package's lock.
  [[nodiscard]] PackageViews look(const Record& lock) const;
  // The same, as it was before operators last changed their minds.
  [[nodiscard]] PackageViews old_look(const Record& lock) const;

  // `since`: its supervisor began then, or got the lock, whatever came later. `seen`: the look by
  // which it does so was begun then.
  void on_start(const std::string& host, Nanoseconds since, Nanoseconds seen, Nanoseconds now);
  // It leaves the package to others, for a move.
  void on_move(const std::string& host, Nanoseconds since, Nanoseconds now);
  // An operator was told that the package is stopped. `at`: it is up there.
  void on_stopped(const std::string& at, Nanoseconds now);

  // For each host, this returns true while the package is really running there.
  std::map<std::string, std::function<bool()>> is_up;

 private:
  [[nodiscard]] PackageViews view_of(const ControlRecord& control, const Record& lock) const;

  Findings& findings_;
  ControlRecord control_;
  ControlRecord before_;
  Nanoseconds forbidden_at_{};  // to start it, and it still is
  Nanoseconds moved_at_{};
  std::map<std::string, HostView> hosts_;
};

}  // namespace dexlock::sim
