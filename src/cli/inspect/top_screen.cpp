#include "cli/inspect/top_screen.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/plural.hpp"
#include "base/server_message.hpp"
#include "cli/inspect/problems.hpp"
#include "cli/text/last_run_text.hpp"
#include "cli/text/shown_text.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kWaitersShownMax = 5;
constexpr std::size_t kLastRunsShownMax = 10;
constexpr std::size_t kNameColumnsMax = 32;

enum class Ink { plain, bold, good, bad };

class Paper {
 public:
  explicit Paper(const TopLook& look) : look_(look) {}

  void line(const std::string& text, Ink ink = Ink::plain) {
    lines_.push_back(inked(cut_text(text, look_.columns), ink));
  }
  [[nodiscard]] std::vector<std::string> take() { return std::move(lines_); }

 private:
  [[nodiscard]] std::string inked(const std::string& text, Ink ink) const {
    if (!look_.colour || ink == Ink::plain) {
      return text;
    }
    const char* code = ink == Ink::bold ? "1" : ink == Ink::good ? "32" : "31";
    return fmt::format("\x1b[{}m{}\x1b[0m", code, text);
  }

  TopLook look_;
  std::vector<std::string> lines_;
};

void add_servers(Paper& paper, const ServersStatus& servers, const TopLook& look) {
  std::size_t width = 6;
  for (const ServerStatus& server : servers.servers) {
    width = std::max(width, std::min(server.name.size(), kNameColumnsMax));
  }
  paper.line(fmt::format("{:<{}}  {:<14}  {:>8}  {:>9}", "SERVER", width, "STATE", "PING", "FREE"),
             Ink::bold);
  for (const ServerStatus& server : servers.servers) {
    const std::string name = cut_text(shown_text(server.name, look.utf8), width);
    if (!server.reachable) {
      const std::string why = without_server_name(server.trouble, server.name);
      paper.line(fmt::format("{:<{}}  {}", name, width,
                             "unavailable: " + shown_message(why, "; ", look.utf8)),
                 Ink::bad);
      continue;
    }
    paper.line(fmt::format("{:<{}}  {:<14}  {:>8}  {:>9}", name, width,
                           server.votes ? "up, voting" : "up, not voting",
                           shown_time(server.answer), shown_bytes(server.free_bytes)),
               server.votes ? Ink::plain : Ink::bad);
  }
}

void add_lock(Paper& paper, const LockStatus& lock, std::size_t width, const TopLook& look) {
  for (const HolderStatus& holder : lock.holders) {
    paper.line(fmt::format("{:<{}}  {:>6}  {:>8}  {:>4}  {}", cut_text(lock.name, width), width,
                           holder.token, silence_text(holder), lock.waiter_count(),
                           shown_text(holder.who, look.utf8) +
                               (holder.lapsed ? " (" + holder.lapse() + ")" : "")),
               holder.lapsed ? Ink::bad : Ink::plain);
  }
  for (const LockReservation& reservation : lock.reservations) {
    paper.line(fmt::format("{:<{}}  {:>6}  {:>8}  {:>4}  {}", cut_text(lock.name, width), width,
                           "-", "-", lock.waiter_count(),
                           shown_text(reservation_text(reservation), look.utf8)));
  }
  const std::size_t shown = std::min(lock.waiters.size(), kWaitersShownMax);
  for (std::size_t at = 0; at < shown; ++at) {
    paper.line(fmt::format(
        "{:<{}}  {:>22}  {} {}", "", width, "",
        look.utf8 ? "\u2514" : "waiting:", shown_text(lock.waiters[at].who, look.utf8)));
  }
  if (shown < lock.waiter_count()) {
    paper.line(
        fmt::format("{:<{}}  {:>22}  and {} more", "", width, "", lock.waiter_count() - shown));
  }
}

void add_locks(Paper& paper, const SiteReading& site, const TopLook& look) {
  const std::vector<LockStatus>& locks = site.locks.locks;
  std::size_t width = 4;
  std::size_t held = 0;
  std::size_t reserved = 0;
  for (const LockStatus& lock : locks) {
    held += lock.is_held() ? 1U : 0U;
    reserved += lock.is_reserved() && !lock.is_held() ? 1U : 0U;
    if (lock.is_held() || lock.is_reserved()) {
      width = std::max(width, std::min(lock.name.size(), kNameColumnsMax));
    }
  }
  paper.line(fmt::format("{} held, {}{} free", plural(held, "lock"),
                         reserved > 0 ? fmt::format("{} reserved, ", reserved) : "",
                         locks.size() - held - reserved));
  paper.line("");
  paper.line(fmt::format("{:<{}}  {:>6}  {:>8}  {:>4}  {}", "LOCK", width, "TOKEN", "BEAT", "WAIT",
                         "HOLDER"),
             Ink::bold);
  for (const LockStatus& lock : locks) {
    if (lock.is_held() || lock.is_reserved()) {
      add_lock(paper, lock, width, look);
    }
  }
}

void add_last_runs(Paper& paper, const SiteReading& site, const TopLook& look) {
  std::vector<const LockStatus*> jobs;
  for (const bool has_failed : {true, false}) {
    for (const LockStatus& lock : site.locks.locks) {
      if (site.jobs.is_job(lock) && site.jobs.ended_run(lock).result != RunResult::none &&
          site.jobs.has_failed(lock) == has_failed) {
        jobs.push_back(&lock);
      }
    }
  }
  if (jobs.empty()) {
    return;
  }
  const std::size_t omitted = jobs.size() - std::min(jobs.size(), kLastRunsShownMax);
  jobs.resize(jobs.size() - omitted);
  std::size_t width = 4;
  for (const LockStatus* lock : jobs) {
    width = std::max(width, std::min(lock->name.size(), kNameColumnsMax));
  }
  paper.line("");
  paper.line(fmt::format("{:<{}}  LAST RUN", "LOCK", width), Ink::bold);
  for (const LockStatus* lock : jobs) {
    paper.line(fmt::format("{:<{}}  {}", cut_text(lock->name, width), width,
                           shown_text(last_run_summary(*lock, site.jobs), look.utf8)),
               site.jobs.has_failed(*lock) ? Ink::bad : Ink::plain);
  }
  if (omitted > 0) {
    paper.line(fmt::format("and {} more; run dex-lock list to see all", omitted));
  }
}

// The other parts of the screen show the servers, and the runs that failed or crashed.
void add_problems(Paper& paper, const SiteReading& site, const TopLook& look) {
  bool is_first = true;
  for (const SiteProblem& problem : site_problems(site)) {
    if (problem.subject != SiteProblem::Subject::server &&
        (problem.is_alert() || problem.kind == "snoozed")) {
      if (std::exchange(is_first, false)) {
        paper.line("");
      }
      const std::string kind = problem.is_alert() ? problem.kind + ": " : "";
      paper.line(shown_message(problem.name + " is " + kind + problem.text, "; ", look.utf8),
                 problem.is_alert() ? Ink::bad : Ink::plain);
    }
  }
}

}  // namespace

std::vector<std::string> top_screen(const SiteReading& site, const std::string& time,
                                    const TopLook& look) {
  Paper paper(look);
  paper.line(fmt::format("dex-lock top  {}  (press q to quit)", time), Ink::bold);
  paper.line(shown_message(site.verdict()), site.has_majority() ? Ink::good : Ink::bad);
  for (const std::string& problem : site.servers.problems) {
    paper.line(shown_message(problem, "; ", look.utf8), Ink::bad);
  }
  paper.line("");
  add_servers(paper, site.servers, look);
  paper.line("");
  add_locks(paper, site, look);
  add_last_runs(paper, site, look);
  add_problems(paper, site, look);
  std::vector<std::string> lines = paper.take();
  if (lines.size() > look.rows) {
    const std::size_t shown = look.rows - std::min<std::size_t>(look.rows, 1);
    const std::size_t hidden = lines.size() - shown;
    lines.resize(shown);
    lines.push_back(cut_text(fmt::format("... {} more lines", hidden), look.columns));
    lines.resize(std::min(lines.size(), look.rows));
  }
  return lines;
}

}  // namespace dexlock
