#include "sim/users/package_board.hpp"

#include <utility>

namespace dexlock::sim {
namespace {

bool may_start(const ControlRecord& control) { return control.run && !control.maintenance; }

}  // namespace

void PackageBoard::want(const ControlRecord& control, Nanoseconds now) {
  before_ = std::exchange(control_, control);
  if (may_start(before_)) {
    forbidden_at_ = now;
  }
  if (control_.move != before_.move) {
    moved_at_ = now;
  }
}

void PackageBoard::report(const std::string& host, const HostReport& report) {
  HostView& view = hosts_[host];
  view.name = host;
  view.alive = true;
  view.report = report;
}

void PackageBoard::gone(const std::string& host) {
  if (const auto known = hosts_.find(host); known != hosts_.end()) {
    known->second.alive = false;
  }
}

PackageViews PackageBoard::look(const Record& lock) const { return view_of(control_, lock); }

PackageViews PackageBoard::old_look(const Record& lock) const { return view_of(before_, lock); }

PackageViews PackageBoard::view_of(const ControlRecord& control, const Record& lock) const {
  PackageView view{.name = kPackage, .control = control, .hosts = {}};
  view.token = lock.holders.empty() ? 0 : lock.holders.front().token.value;
  for (const auto& [name, known] : hosts_) {
    HostView& host = view.hosts.emplace_back(known);
    host.guarded = lock.find(FencingToken{host.report.token}) != nullptr;
  }
  return {{kPackage, std::move(view)}};
}

void PackageBoard::on_start(const std::string& host, Nanoseconds since, Nanoseconds seen,
                            Nanoseconds now) {
  if (seen < since) {
    findings_.add(now, "wishes", host + " starts the package by a look from before it had it");
  }
  if (!may_start(control_) && forbidden_at_ < since) {
    findings_.add(now, "wishes",
                  host + " starts the package, against what operators wanted before it had it");
  }
}

void PackageBoard::on_move(const std::string& host, Nanoseconds since, Nanoseconds now) {
  if (moved_at_ < since) {
    findings_.add(now, "wishes", host + " makes a move that was made before it began");
  }
}

void PackageBoard::on_stopped(const std::string& at, Nanoseconds now) {
  findings_.add(now, "wishes",
                "an operator was told that the package is stopped; it is up on " + at);
}

}  // namespace dexlock::sim
