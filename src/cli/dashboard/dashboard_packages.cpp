// The dashboard's sections about failover packages.
#include <fmt/format.h>

#include <set>

#include "cli/dashboard/dashboard_sections.hpp"
#include "cli/text/failover_text.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// good, busy, bad or plain.
std::string mark_of(const HostView& host) {
  if (!host.alive) {
    return "bad";
  }
  switch (host.report.state) {
    case PackageState::running:
      return "good";
    case PackageState::standby:
      if (host.report.waits == kCannotTakeOver) {
        return "bad";
      }
      return host.report.stands_back ? "busy" : "plain";
    case PackageState::failing:
    case PackageState::failed:
      return "bad";
    default:
      return "busy";
  }
}

PageCell since_cell(std::int64_t since) {
  return moment_cell(since > 0 ? std::optional<milliseconds>(std::chrono::seconds(since))
                               : std::nullopt);
}

PageTable packages_table(const DashboardLook& look) {
  PageTable table{
      .id = "packages",
      .title = "Packages",
      .heads = {"Package", "Desired state", "Host", "State", "Since", "Failures", "Last error"},
      .counts_names = true};
  for (const auto& [name, view] : look.packages) {
    const PageCell wanted{wanted_text(view.control),
                          view.control.run && !view.control.maintenance ? "" : "busy"};
    for (const HostView& host : view.hosts) {
      table.rows.push_back({{name, ""},
                            wanted,
                            {host.name, ""},
                            package_state_cell(host),
                            since_cell(host.report.since),
                            {std::to_string(host.report.failures), ""},
                            {host.report.error, ""}});
    }
    if (view.hosts.empty()) {
      table.rows.push_back({{name, ""}, wanted, {}, {}, {}, {}, {}});
    }
  }
  return table;
}

std::set<std::string> hosts_of(const DashboardLook& look) {
  std::set<std::string> hosts;
  for (const auto& [name, view] : look.packages) {
    for (const HostView& host : view.hosts) {
      hosts.insert(host.name);
    }
  }
  return hosts;
}

PageTable hosts_table(const DashboardLook& look) {
  PageTable table{.id = "hosts",
                  .title = "Hosts",
                  .heads = {"Host", "Supervisors", "Active for", "Standby for"}};
  for (const std::string& name : hosts_of(look)) {
    std::size_t all = 0;
    std::size_t alive = 0;
    std::string has;
    std::string standby;
    for (const auto& [package, view] : look.packages) {
      const HostView* host = view.host(name);
      if (host == nullptr) {
        continue;
      }
      ++all;
      if (host->alive) {
        ++alive;
        std::string& list = view.active() == host ? has : standby;
        list += (list.empty() ? "" : ", ") + package;
      }
    }
    table.rows.push_back(
        {{name, ""},
         {fmt::format("{} of {} alive", alive, all), alive == all ? "good" : "bad"},
         {has, ""},
         {standby, ""}});
  }
  return table;
}

PageTable timeline_table(const DashboardLook& look) {
  PageTable table{.id = "timeline",
                  .title = "Active host history",
                  .heads = {"Package", "Host", "From", "To", "Outcome"}};
  for (const auto& [package, view] : look.packages) {
    const auto found = look.histories.find(lock_of(package));
    for (const HoldStatus& hold :
         found == look.histories.end() ? std::vector<HoldStatus>{} : found->second.holds) {
      const bool well = hold.how == "holding" || hold.how == "released";
      table.rows.push_back({{package, ""},
                            {host_of_hold(hold.who), ""},
                            moment_cell(hold.from),
                            moment_cell(hold.to),
                            {hold.how, hold.how == "holding" ? "good"
                                       : well                ? ""
                                                             : "bad"}});
    }
  }
  return table;
}

template <class Texts>
std::string options_html(const Texts& texts) {
  std::string html;
  for (const auto& text : texts) {
    html += "<option>" + html_text(text) + "</option>";
  }
  return html;
}

PageTable matching_rows(PageTable table, const DashboardFilter& filter) {
  std::erase_if(table.rows, [&](const PageRow& row) {
    std::string text;
    for (const PageCell& cell : row) {
      text += cell.text + ' ';
    }
    return !filter.matches(text);
  });
  return table;
}

}  // namespace

PageCell package_state_cell(const HostView& host) { return {state_text(host), mark_of(host)}; }

std::string packages_html(const DashboardLook& look, const DashboardFilter& filter) {
  return section_html(matching_rows(packages_table(look), filter)) +
         folded_section_html(matching_rows(hosts_table(look), filter)) +
         folded_section_html(matching_rows(timeline_table(look), filter));
}

// Works without the script as well.
std::string package_buttons_html(const DashboardLook& look, const std::string& token) {
  std::vector<std::string> packages;
  for (const auto& [name, view] : look.packages) {
    packages.push_back(name);
  }
  return fmt::format(
      R"(<section id="changes"{}><h2>Manage a package</h2>
<form method="post" action="/change"><input type="hidden" name="token" value="{}">
<label>Package <select name="package" required>{}</select></label>
<button name="action" value="start">Start</button>
<button name="action" value="stop">Stop</button>
<button name="action" value="maintenance-on">Maintenance on</button>
<button name="action" value="maintenance-off">Maintenance off</button>
<label>To host <select name="to"><option value="">any other host</option>{}</select></label>
<button name="action" value="move">Move</button>
</form></section>
)",
      packages.empty() ? " hidden" : "", html_text(token), options_html(packages),
      options_html(hosts_of(look)));
}

}  // namespace dexlock
