#include "cli/dashboard/dashboard_html.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "cli/failover/failover_text.hpp"
#include "cli/text/last_run_text.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kOld{10};  // then the age is shown in red
constexpr std::size_t kRowsMax = 500;     // of a table; `dex-lock list` shows all

using std::chrono::milliseconds;

// A cell: a text, and the class that gives it its mark and colour.
struct Cell {
  std::string text;
  std::string mark;
  std::optional<milliseconds> moment;  // which the script tells in the reader's time zone
};
using Cells = std::vector<Cell>;

Cell moment_cell(const std::optional<milliseconds>& moment) {
  return {shown_moment(moment), "", moment};
}

std::string moment_mark(const std::optional<milliseconds>& moment) {
  return moment ? fmt::format(" data-ms=\"{}\"", moment->count()) : "";
}

struct Table {
  std::string id;
  std::string title;
  std::vector<std::string> heads;
  std::string none;  // instead of rows
  std::vector<Cells> rows;
};

std::string table_html(const Table& table) {
  std::string html = fmt::format("<section id=\"{}\"><h2>{}</h2>\n<table><thead><tr>", table.id,
                                 html_text(table.title));
  for (const std::string& head : table.heads) {
    html += "<th scope=\"col\">" + html_text(head) + "</th>";
  }
  html += "</tr></thead><tbody>\n";
  for (const Cells& row : table.rows) {
    html += "<tr>";
    for (std::size_t at = 0; at < row.size(); ++at) {
      html += fmt::format("<td data-head=\"{}\" class=\"{}\"{}>{}</td>", html_text(table.heads[at]),
                          row[at].mark, moment_mark(row[at].moment), html_text(row[at].text));
    }
    html += "</tr>\n";
  }
  return html + fmt::format("</tbody></table><p class=\"none\"{}>{}</p></section>\n",
                            table.rows.empty() ? "" : " hidden", html_text(table.none));
}

// good, busy, bad or plain.
std::string mark_of(const HostView& host) {
  if (!host.alive) {
    return "bad";
  }
  switch (host.report.state) {
    case PackageState::running:
      return "good";
    case PackageState::standby:
      return host.report.stands_back ? "busy" : "plain";
    case PackageState::failing:
    case PackageState::failed:
      return "bad";
    default:
      return "busy";
  }
}

Cell since_cell(std::int64_t since) {
  return moment_cell(since > 0 ? std::optional<milliseconds>(std::chrono::seconds(since))
                               : std::nullopt);
}

Table packages_table(const DashboardLook& look) {
  Table table{
      .id = "packages",
      .title = "Packages",
      .heads = {"Package", "Desired state", "Host", "State", "Since", "Failures", "Last error"},
      .none = "No packages found.",
      .rows = {}};
  for (const auto& [name, view] : look.packages) {
    const Cell wanted{wanted_text(view.control),
                      view.control.run && !view.control.maintenance ? "" : "busy"};
    for (const HostView& host : view.hosts) {
      table.rows.push_back({{name, ""},
                            wanted,
                            {host.name, ""},
                            {state_text(host), mark_of(host)},
                            since_cell(host.report.since),
                            {std::to_string(host.report.failures), ""},
                            {host.report.error, ""}});
    }
    if (view.hosts.empty()) {
      table.rows.push_back({{name, ""}, wanted, {"-", ""}, {"-", ""}, {"-", ""}, {"-", ""}, {}});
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

Table hosts_table(const DashboardLook& look) {
  Table table{.id = "hosts",
              .title = "Hosts",
              .heads = {"Host", "Supervisors", "Active for", "Standby for"},
              .none = "No hosts found.",
              .rows = {}};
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
         {has.empty() ? "-" : has, ""},
         {standby.empty() ? "-" : standby, ""}});
  }
  return table;
}

Table timeline_table(const DashboardLook& look) {
  Table table{.id = "timeline",
              .title = "Active host history",
              .heads = {"Package", "Host", "From", "To", "Outcome"},
              .none = "No history is available.",
              .rows = {}};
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

Cell held_since(const DashboardLook& look, const LockStatus& lock, std::uint64_t token) {
  const auto found = look.histories.find(lock.name);
  if (found != look.histories.end()) {
    const auto hold = std::ranges::find(found->second.holds, token, &HoldStatus::token);
    return moment_cell(hold == found->second.holds.end() ? std::nullopt : hold->from);
  }
  return moment_cell(std::nullopt);
}

std::string closed_state(const std::string& closed) {
  constexpr std::string_view kFrozen = "on hold";
  return closed.starts_with(kFrozen) ? "frozen" + closed.substr(kFrozen.size()) : closed;
}

Cell unheld_state(const LockStatus& lock) {
  if (!lock.closed.empty()) {
    return {closed_state(lock.closed), "busy"};
  }
  return lock.is_reserved() ? Cell{"reserved", "busy"} : Cell{"free", "plain"};
}

Table locks_table(const DashboardLook& look) {
  Table table{.id = "locks",
              .title = "Locks",
              .heads = {"Lock", "State", "Holder", "Since", "Token", "Waiting"},
              .none = "No locks found.",
              .rows = {}};
  std::vector<const LockStatus*> locks;
  for (const LockStatus& lock : look.locks.locks) {
    if (!is_inner_lock(lock.name)) {
      locks.push_back(&lock);
    }
  }
  if (locks.size() > kRowsMax) {
    std::ranges::sort(locks, {}, [](const LockStatus* lock) {
      const bool idle =
          !lock->is_held() && !lock->is_reserved() && lock->waiters.empty() && lock->closed.empty();
      return std::pair(idle, lock);  // The locks are stored in the order of their names.
    });
  }
  for (std::size_t at = 0; at < locks.size(); ++at) {
    if (table.rows.size() >= kRowsMax) {
      table.title += fmt::format(" ({} of {}; run dex-lock list to see all)", at, locks.size());
      break;
    }
    const LockStatus& lock = *locks[at];
    std::string waiting;
    for (const WaiterStatus& waiter : lock.waiters) {
      waiting += (waiting.empty() ? "" : ", ") + waiter.who;
    }
    const Cell waits{
        lock.waiters.empty() ? "-" : fmt::format("{}: {}", lock.waiter_count(), waiting), ""};
    for (const HolderStatus& holder : lock.holders) {
      table.rows.push_back({{lock.name, ""},
                            {holder.lapsed ? "lapsed" : "held", holder.lapsed ? "bad" : "good"},
                            {holder.who, ""},
                            held_since(look, lock, holder.token),
                            {std::to_string(holder.token), ""},
                            waits});
    }
    if (!lock.is_held()) {
      table.rows.push_back({{lock.name, ""},
                            unheld_state(lock),
                            {"-", ""},
                            {"-", ""},
                            {std::to_string(lock.last_token), ""},
                            waits});
    }
  }
  return table;
}

// Says in the title if the table has fewer than `total` rows.
void note_omitted_rows(Table& table, std::size_t total) {
  if (table.rows.size() < total) {
    table.title +=
        fmt::format(" ({} of {}; run dex-lock list to see all)", table.rows.size(), total);
  }
}

std::string reserved_share(const Sharing& sharing) {
  if (sharing.mode == Sharing::Mode::permits) {
    return fmt::format("{} of {} permits", sharing.permits, sharing.of);
  }
  return sharing.mode == Sharing::Mode::shared ? "shared" : "exclusive";
}

Table reservations_table(const DashboardLook& look) {
  Table table{.id = "reservations",
              .title = "Reservations",
              .heads = {"Lock", "Key", "Reserved by", "Note", "Mode", "Since", "Until"},
              .none = "No locks are reserved.",
              .rows = {}};
  std::size_t total = 0;
  for (const LockStatus& lock : look.locks.locks) {
    for (const LockReservation& one : lock.reservations) {
      if (++total <= kRowsMax) {
        table.rows.push_back(
            {{lock.name, ""},
             {one.key, ""},
             {one.who, ""},
             {one.note, ""},
             {reserved_share(one.sharing), ""},
             moment_cell(unix_time_of(one.since)),
             one.until ? moment_cell(unix_time_of(*one.until)) : Cell{"no end", ""}});
      }
    }
  }
  note_omitted_rows(table, total);
  return table;
}

// A lost run stored no outcome, so the details of the run before it are left out.
Cells last_run_row(const LockStatus& lock, const LastJob& run) {
  const Cell success =
      run.last_success ? moment_cell(unix_time_of(*run.last_success)) : Cell{"never", ""};
  if (lock.is_latest_run_lost()) {
    return {{lock.name, ""}, {"lost", "bad"}, {"-", ""}, {"-", ""}, {"-", ""}, success};
  }
  return {{lock.name, ""},
          {outcome_result(run.outcome), run.outcome.succeeded ? "good" : "bad"},
          {run.outcome.host, ""},
          moment_cell(unix_time_of(run.outcome.started)),
          {shown_time(run.outcome.duration), ""},
          success};
}

Table last_runs_table(const DashboardLook& look) {
  Table table{.id = "runs",
              .title = "Last runs",
              .heads = {"Lock", "Outcome", "Host", "Started", "Duration", "Last success"},
              .none = "No run has stored an outcome yet.",
              .rows = {}};
  const std::vector<const LockStatus*> jobs = locks_with_runs(look.locks.locks);
  for (const LockStatus* lock : jobs) {
    if (lock->last_run && table.rows.size() < kRowsMax) {
      table.rows.push_back(last_run_row(*lock, *lock->last_run));
    }
  }
  note_omitted_rows(table, jobs.size());
  return table;
}

Table servers_table(const DashboardLook& look) {
  Table table{.id = "servers",
              .title = "Lock servers",
              .heads = {"Server", "State", "Response time", "Problem"},
              .none = "No lock servers found.",
              .rows = {}};
  for (const ServerStatus& server : look.servers.servers) {
    table.rows.push_back({{server.name, ""},
                          {!server.reachable ? "unreachable"
                           : server.votes    ? "up, voting"
                                             : "up, not voting",
                           !server.reachable ? "bad"
                           : server.votes    ? "good"
                                             : "busy"},
                          {shown_time(server.answer), ""},
                          {shown_message(server.trouble, "; ", true), ""}});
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

// Works without the script as well.
std::string changes_html(const DashboardLook& look, const std::string& token) {
  std::vector<std::string> packages;
  for (const auto& [name, view] : look.packages) {
    packages.push_back(name);
  }
  return fmt::format(
      R"(<section id="changes"><h2>Manage a package</h2>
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
      html_text(token), options_html(packages), options_html(hosts_of(look)));
}

std::string tables_html(const DashboardLook& look) {
  return table_html(packages_table(look)) + table_html(hosts_table(look)) +
         table_html(timeline_table(look)) + table_html(locks_table(look)) +
         table_html(reservations_table(look)) + table_html(last_runs_table(look)) +
         table_html(servers_table(look));
}

}  // namespace

std::string html_text(std::string_view raw) {
  std::string html;
  for (const char c : shown_text(raw, true)) {
    switch (c) {
      case '&':
        html += "&amp;";
        break;
      case '<':
        html += "&lt;";
        break;
      case '>':
        html += "&gt;";
        break;
      case '"':
        html += "&quot;";
        break;
      case '\'':
        html += "&#39;";
        break;
      default:
        html += c;
    }
  }
  return html;
}

std::string dashboard_html(const DashboardPage& page) {
  const DashboardLook none;
  const DashboardLook& look = page.look == nullptr ? none : *page.look;
  const std::string verdict = page.look == nullptr ? "Connecting to the lock servers."
                                                   : shown_message(look.servers.verdict());
  return fmt::format(
      R"(<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><title>dex-lock</title>
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<link rel="icon" href="data:,">
<noscript><meta http-equiv="refresh" content="5"></noscript>
<style nonce="{0}">
{1}</style></head>
<body><header><h1>dex-lock</h1><p id="verdict" class="{2}">{3}</p>
<p id="age" role="status" class="{4}">{5}</p></header>
<main>
{6}{7}</main>
<script nonce="{0}">
{8}</script></body></html>
)",
      page.nonce, dashboard_style(),
      page.look != nullptr && look.servers.has_majority() ? "good" : "bad", html_text(verdict),
      page.look == nullptr || page.age > kOld ? "old" : "",
      page.look == nullptr
          ? "No data yet."
          : fmt::format("Updated {} ago, at <span{}>{}</span>.", shown_time(page.age),
                        moment_mark(look.at), shown_moment(look.at)),
      tables_html(look), page.token ? changes_html(look, *page.token) : "", dashboard_script());
}

std::string dashboard_json(const DashboardPage& page) {
  const DashboardLook none;
  const DashboardLook& look = page.look == nullptr ? none : *page.look;
  std::vector<std::string> histories;
  for (const auto& [name, history] : look.histories) {
    histories.push_back(
        JsonObject().add("name", name).add_json("history", json_answer(history)).text());
  }
  std::vector<std::string> holds;
  for (const auto& [package, view] : look.packages) {
    const auto found = look.histories.find(lock_of(package));
    for (const HoldStatus& hold :
         found == look.histories.end() ? std::vector<HoldStatus>{} : found->second.holds) {
      holds.push_back(JsonObject()
                          .add("package", package)
                          .add("host", host_of_hold(hold.who))
                          .add_json("hold", json_of(hold))
                          .text());
    }
  }
  JsonObject object = json_answer();
  object.add("now_ms", page.now.count());
  object.add("age_ms", page.look == nullptr ? std::nullopt : std::optional(page.age.count()));
  object.add_json("failover", failover_json(look.packages));
  object.add_json("list", json_answer(look.locks));
  object.add_json("status", json_answer(look.servers));
  object.add_json("history", json_array(histories));
  object.add_json("timeline", json_array(holds));
  return object.text() + '\n';
}

}  // namespace dexlock
