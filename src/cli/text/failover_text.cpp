#include "cli/text/failover_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <vector>

#include "cli/text/json_text.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "os/moment_text.hpp"

namespace dexlock {
namespace {

using Row = std::array<std::string, 6>;

std::string row_text(const Row& row, const std::array<std::size_t, 6>& widths) {
  std::string line;
  for (std::size_t at = 0; at < row.size(); ++at) {
    line += fmt::format("{:<{}}  ", row[at], widths[at]);
  }
  line.erase(line.find_last_not_of(' ') + 1);
  return line + '\n';
}

// What is not known of one whose lease is not over yet.
std::string doubt_text(const HostView& host) {
  if (!host.alive || host.confirmed) {
    return "";
  }
  const auto silent = host.silent / std::chrono::seconds(1);
  return silent == 0 ? ", not confirmed" : fmt::format(", not heard for {} s", silent);
}

}  // namespace

// The last word of a dead supervisor says nothing about now, unless its guard goes on.
std::string state_text(const HostView& host) {
  if (host.is_blocked && !host.active()) {
    return "blocked";
  }
  if (!host.alive) {
    return (host.active() ? std::string(name_of(host.report.state)) + ", " : "") + "no supervisor";
  }
  if (host.report.state == PackageState::standby && !host.report.ready) {
    return host.report.stands_back     ? "stands back"
           : host.report.waits.empty() ? "standby, waits"
                                       : "standby, waits: " + host.report.waits;
  }
  return std::string(name_of(host.report.state));
}

std::string hosts_text(const PackageView& view) {
  std::string text;
  for (const HostView& host : view.hosts) {
    if (host.alive || host.active() || host.is_blocked) {
      text += fmt::format("{}{}: {}", text.empty() ? "" : "; ", host.name, state_text(host));
      text += host.report.error.empty() ? "" : " (" + host.report.error + ")";
    }
  }
  if (view.token != 0 && view.active() == nullptr) {
    text += fmt::format("{}the lock {} is held", text.empty() ? "" : "; ", lock_of(view.name));
  }
  return text.empty() ? "no supervisor is running for it" : text;
}

std::string wanted_text(const ControlRecord& control) {
  return std::string(control.run ? "running" : "stopped") +
         (control.maintenance ? ", maintenance" : "");
}

std::string failover_table(const PackageViews& views) {
  std::vector<Row> rows{{"PACKAGE", "WANTED", "HOST", "STATE", "SINCE", "ERROR"}};
  TableTimes times;
  for (const auto& [name, view] : views) {
    for (const HostView& host : view.hosts) {
      rows.push_back({shown_text(name), wanted_text(view.control), shown_text(host.name),
                      shown_text(state_text(host) + doubt_text(host)),
                      times.cell(std::chrono::seconds(host.report.since)),
                      shown_message(host.report.error)});
    }
    if (view.hosts.empty()) {
      rows.push_back({shown_text(name), wanted_text(view.control), "-", "-", "-", ""});
    }
  }
  std::array<std::size_t, 6> widths{};
  for (const Row& row : rows) {
    for (std::size_t at = 0; at < row.size(); ++at) {
      widths[at] = std::max(widths[at], row[at].size());
    }
  }
  std::string text;
  for (const Row& row : rows) {
    text += row_text(row, widths);
  }
  return times.with_zone(text);
}

std::string failover_json(const PackageViews& views) {
  std::vector<std::string> packages;
  for (const auto& [name, view] : views) {
    std::vector<std::string> hosts;
    for (const HostView& host : view.hosts) {
      JsonObject object;
      object.add("name", host.name)
          .add("alive", host.alive)
          .add("confirmed", host.confirmed)
          .add("silent_ms", host.silent.count())
          .add("state", name_of(host.report.state))
          .add("since", host.report.since)
          .add("token", host.report.token)
          .add("ready", host.report.ready)
          .add("stands_back", host.report.stands_back)
          .add_if("waits", host.report.waits)
          .add("failures", host.report.failures)
          .add("settings", host.report.digest)
          .add_if("error", host.report.error);
      hosts.push_back(object.text());
    }
    std::vector<std::string> problems;
    for (const std::string& obstacle : view.obstacles) {
      problems.push_back(json_string(obstacle));
    }
    const HostView* active = view.active();
    JsonObject object;
    object.add("name", name)
        .add("run", view.control.run)
        .add("maintenance", view.control.maintenance)
        .add_if("active", active == nullptr ? "" : active->name)
        .add_json("hosts", json_array(hosts))
        .add_json("problems", json_array(problems))
        .add("wait_ms", view.wait ? std::optional(view.wait->count()) : std::nullopt);
    packages.push_back(object.text());
  }
  JsonObject object = json_answer();
  object.add_json("packages", json_array(packages));
  return object.text();
}

}  // namespace dexlock
