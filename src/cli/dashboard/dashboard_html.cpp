#include "cli/dashboard/dashboard_html.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "cli/dashboard/dashboard_request.hpp"
#include "cli/dashboard/dashboard_sections.hpp"
#include "cli/text/failover_text.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kRecent{1};
constexpr std::chrono::seconds kOld{10};  // then the age is shown in red

const char* servers_mark(const SiteReading& site) {
  if (!site.has_majority()) {
    return "bad";
  }
  return std::ranges::any_of(problems_of_servers(site), &SiteProblem::is_alert) ? "busy" : "good";
}

std::string sections_html(const DashboardLook& look, const DashboardPage& page) {
  const DashboardFilter filter(page.filter);
  const PageTable free_locks = free_locks_table(look, filter);
  std::string html = section_html(used_locks_table(look, filter));
  html += section_html(reservations_table(look, filter));
  html += jobs_html(look, filter);
  html += packages_html(look, filter);
  html += filter.empty() ? folded_section_html(free_locks) : section_html(free_locks);
  if (html.empty() && page.look != nullptr) {
    html =
        fmt::format("<p id=\"none\">{}</p>\n",
                    !look.doubt.empty() ? "The locks cannot be read from a majority of the servers."
                    : filter.empty()    ? "No locks found."
                                        : "Nothing matches the filter.");
  }
  return section_html(problems_table(look, filter)) + html +
         folded_section_html(servers_table(look));
}

}  // namespace

std::string dashboard_html(const DashboardPage& page) {
  const DashboardLook none;
  const DashboardLook& look = page.look == nullptr ? none : *page.look;
  const std::string verdict =
      page.look == nullptr ? "Connecting to the lock servers." : shown_message(look.verdict());
  std::string site;
  for (const ServerStatus& server : look.servers.servers) {
    site += (site.empty() ? "" : ", ") + html_text(server.name);
  }
  return fmt::format(
      R"(<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><title>dex-lock {11}</title>
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<link rel="icon" href="data:,">
<noscript><meta http-equiv="refresh" content="30"></noscript>
<style nonce="{0}">
{1}</style></head>
<body><header><h1>dex-lock</h1><div id="state"><p id="verdict" class="{2}">{3}</p>
<small id="site">{11}</small><p id="age" role="status" class="{4}">{5}</p></div>
<form role="search"><input id="filter" type="search" name="q" value="{9}" maxlength="{10}"
 placeholder="Filter by lock, host or holder" aria-label="Filter" autocapitalize="none">
</form></header>
<main>
{6}{7}</main>
<script nonce="{0}">
{8}</script></body></html>
)",
      page.nonce, dashboard_style(), page.look == nullptr ? "plain" : servers_mark(look),
      html_text(verdict), page.look == nullptr || page.age > kOld ? "old" : "",
      page.look == nullptr ? "No data yet."
                           : fmt::format("Updated {}at {}.",
                                         page.age < kRecent ? "" : shown_time(page.age) + " ago, ",
                                         moment_html(look.at)),
      sections_html(look, page), page.token ? package_buttons_html(look, *page.token) : "",
      dashboard_script(), html_text(page.filter), kDashboardFilterMax, site);
}

std::string dashboard_json(const DashboardPage& page) {
  const DashboardLook none;
  const DashboardLook& look = page.look == nullptr ? none : *page.look;
  std::vector<std::string> histories;
  for (const auto& [name, history] : look.histories) {
    histories.push_back(JsonObject()
                            .add("name", name)
                            .add_json("history", json_answer(history, look.lock(name)))
                            .text());
  }
  std::vector<std::string> holds;
  for (const auto& [package, view] : look.packages) {
    const auto found = look.histories.find(lock_of(package));
    for (const HoldStatus& hold :
         found == look.histories.end() ? std::vector<HoldStatus>{} : found->second.holds) {
      holds.push_back(JsonObject()
                          .add("package", package)
                          .add("host", host_of_hold(hold.who))
                          .add_json("hold", json_of(hold, look.lock(lock_of(package))))
                          .text());
    }
  }
  JsonObject object = json_answer();
  object.add("now_ms", page.now.count());
  object.add("age_ms", page.look == nullptr ? std::nullopt : std::optional(page.age.count()));
  object.add_json("failover", failover_json(look.packages));
  object.add_json("list", json_answer(look.locks, look.jobs));
  object.add_json("status", json_answer(look.servers));
  object.add_json("history", json_array(histories));
  object.add_json("timeline", json_array(holds));
  object.add_json("problems",
                  page.look == nullptr ? "null" : site_problems_json(site_problems(look)));
  return object.text() + '\n';
}

}  // namespace dexlock
