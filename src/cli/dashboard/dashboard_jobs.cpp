// Draws the recent runs of each job. A bar's position is the run's start, and its height is the
// run's duration.
#include <fmt/format.h>

#include <algorithm>

#include "cli/dashboard/dashboard_sections.hpp"
#include "cli/dashboard/job_runs.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "cli/text/shown_text.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr double kLowestBarPercent = 12;
constexpr std::size_t kMissedMarksMax = 5000;  // All jobs on a page share these.

std::string run_mark(const JobRun& run) {
  switch (run.kind) {
    case JobRun::Kind::succeeded:
      return run.is_slow ? "busy" : "good";
    case JobRun::Kind::failed:
      return "bad";
    case JobRun::Kind::running:
      return run.is_slow ? "busy" : "live";
    default:
      return "plain";
  }
}

double percent_of_length(milliseconds part, milliseconds whole) {
  return 100 * static_cast<double>(part.count()) /
         std::max(static_cast<double>(whole.count()), 1.0);
}

std::string run_age(milliseconds age) {
  using namespace std::chrono_literals;
  if (age >= 48h) {
    return fmt::format("{} days ago", age / 24h);
  }
  return age >= 2min ? shown_time(age) + " ago" : fmt::format("{} s ago", std::max(age, 0ms) / 1s);
}

// The record has the times of earlier runs only in whole seconds.
std::string run_length(milliseconds length) {
  return length == milliseconds(0) ? "under 1 s" : shown_time(length);
}

std::string run_facts(const JobRun& run, milliseconds now) {
  return (run.host.empty() && run.started ? "an unknown host" : run.host) +
         (run.started ? ", " + run_age(now - *run.started) : "") +
         (run.duration ? ", for " + run_length(*run.duration) : "");
}

// A hold without an outcome need not be a run. For example, `reserve` holds the lock briefly.
bool is_drawn_run(const JobRun& run) { return run.started && run.kind != JobRun::Kind::unknown; }

std::string run_chart_html(const std::vector<JobRun>& runs, const std::vector<DueVerdict>& missed,
                           milliseconds now) {
  if (missed.empty() && std::ranges::count_if(runs, is_drawn_run) < 2) {
    return "<small>No earlier runs are known.</small>";
  }
  milliseconds first = missed.empty() ? now : missed.back().due.time_since_epoch();
  milliseconds longest{};
  for (const JobRun& run : runs) {
    first = std::min(first, run.started.value_or(now));
    longest = std::max(longest, run.duration.value_or(longest));
  }
  const auto x = [&](milliseconds moment) {
    return percent_of_length(std::min(moment, now) - first, now - first);
  };
  std::string html;
  for (const DueVerdict& verdict : missed) {
    const milliseconds due = verdict.due.time_since_epoch();
    html += fmt::format(R"(<rect class="missed" x="{:.1f}%" width="8" height="100%">)"
                        "<title>Missed the run that was due at {}: {}</title></rect>",
                        x(due), shown_moment(due), html_text(verdict_text(verdict)));
  }
  std::string failures;  // They are drawn last, so that a retry does not cover them.
  for (const JobRun& run : runs) {
    if (!is_drawn_run(run)) {
      continue;
    }
    const bool failed = run.kind == JobRun::Kind::failed;
    const double height = std::max(
        percent_of_length(run.duration.value_or(milliseconds(0)), longest), kLowestBarPercent);
    (failed ? failures : html) += fmt::format(
        R"(<g class="{}"><title>{} on {}</title>)"
        R"(<rect x="{:.1f}%" y="{:.0f}%" width="8" height="{:.0f}%"/>{}</g>)",
        run_mark(run), html_text(run.outcome), html_text(run_facts(run, now)), x(*run.started),
        100 - height, height,
        failed ? fmt::format(R"(<text x="{:.1f}%" y="{:.0f}%" dx="4" dy="-2">&#x2716;</text>)",
                             x(*run.started), 100 - height)
               : "");
  }
  return fmt::format(R"(<span class="chart"><svg role="img" aria-label="Recent runs">{}{}</svg>)"
                     R"(<span class="axis"><span>{}</span>)"
                     R"(<span>longest run: {}</span><span>now</span></span></span>)",
                     html, failures, run_age(now - first), run_length(longest));
}

// Returns the lines about a job's schedule.
std::string schedule_html(const DashboardLook& look, const LockStatus& lock,
                          const SiteProblems& problems) {
  const JobState& job = look.jobs.of(lock);
  if (!job.is_scheduled) {
    return "";
  }
  const auto line = [](const std::string& text) {
    return text.empty() ? "" : "<small>" + html_text(text) + "</small>";
  };
  const StoredSchedule stored = look.jobs.facts_of(lock).schedule.value_or(StoredSchedule());
  std::string html = line(stored.expression + " (" + stored.zone + ')' +
                          (stored.grace ? ", grace period " + duration_text(*stored.grace) : ""));
  const std::string summary =
      job.due && !job.snooze && !job.is_moved ? schedule_summary(lock, *job.due, look.at) : "";
  html += line(summary);
  for (const SiteProblem& problem : problems) {
    html += problem.kind == "late" || problem.text == summary ? "" : line(problem.text);
  }
  return html;
}

std::string job_html(const DashboardLook& look, const LockStatus& lock, std::size_t marks) {
  const JobState& job = look.jobs.of(lock);
  const auto history = look.job_holds.find(lock.name);
  const std::vector<JobRun> runs =
      job.due
          ? scheduled_job_runs(lock, look.jobs.facts_of(lock), *job.due, whole_seconds(look.at))
          : job_runs(lock,
                     history == look.job_holds.end() ? std::vector<HoldStatus>{} : history->second,
                     look.at);
  PageTable table{.heads = {"Started", "Outcome", "Host", "Duration"}};
  for (const JobRun& run : runs) {
    table.rows.push_back({moment_cell(run.started),
                          {run.kind == JobRun::Kind::unknown
                               ? "other use, such as reserve, get-lock or a waiter that left"
                               : run.outcome,
                           run_mark(run)},
                          {run.host},
                          {run.duration ? run_length(*run.duration) : ""}});
  }
  // A hold without an outcome, such as one by get-lock, must not hide how the last run ended.
  const auto known = std::ranges::find_if(
      runs, [](const JobRun& run) { return run.kind != JobRun::Kind::unknown; });
  const JobRun latest = known == runs.end() ? JobRun{.outcome = "no run yet"} : *known;
  PageCell state{latest.outcome, run_mark(latest)};
  const SiteProblems problems = problems_of_job(lock, job, look.at);
  if (job.needs_alert() || job.snooze || job.is_moved) {
    state = problem_cell(problems.front());
  }
  std::vector<DueVerdict> missed;
  if (job.due) {  // The timeline reaches further back than the verdicts that the other parts need.
    const VerdictOptions options{.due_times = std::max(marks, kVerdictsMin)};
    missed = missed_due_times(due_state(job.due->schedule, lock, look.jobs.facts_of(lock),
                                        whole_seconds(look.at), options),
                              runs);
  }
  return fmt::format(
      R"(<details class="job" id="job:{0}"><summary><span class="about"><strong>{0}</strong> )"
      R"(<span class="{1}">{2}</span><small>{3}</small>{4}</span>{5}</summary>{6}</details>)",
      html_text(lock.name), state.mark, html_text(state.text),
      html_text(run_facts(latest, look.at)), schedule_html(look, lock, problems),
      run_chart_html(runs, missed, look.at), table_html(table));
}

}  // namespace

std::string jobs_html(const DashboardLook& look, const DashboardFilter& filter) {
  const JobSelection jobs = select_jobs(look.locks.locks, filter, look.jobs);
  if (jobs.shown.empty()) {
    return "";
  }
  std::string html = R"(<section id="runs">)" + heading_html("Jobs", jobs.shown.size(), jobs.total);
  for (const LockStatus* lock : jobs.shown) {
    html += job_html(look, *lock, kMissedMarksMax / std::max(jobs.shown.size(), kJobTimelinesMax));
  }
  return html + R"(<p class="legend"><span class="good">succeeded</span>
<span class="busy">slow</span> <span class="bad">failed or crashed</span>
<span class="live">running</span> <span class="missed">missed</span>
<span>Taller bars are longer runs. Select a job for details.</span></p></section>
)";
}

}  // namespace dexlock
