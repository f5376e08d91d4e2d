#include "cli/jobs/schedule.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

#include "base/escape.hpp"
#include "base/try.hpp"

namespace dexlock {
namespace {

// The rarest due day is a February 29 on a given weekday, which can take 40 years to come back.
constexpr std::chrono::days kDueSearchMax{41 * 366};

std::string with_single_spaces(std::string_view text) {
  std::string result;
  for (const char c : text) {
    if (std::isspace(static_cast<unsigned char>(c)) == 0) {
      result += c;
    } else if (!result.empty() && result.back() != ' ') {
      result += ' ';
    }
  }
  return result.ends_with(' ') ? result.substr(0, result.size() - 1) : result;
}

}  // namespace

Schedule::Schedule(std::string text, const CronExpression& cron, TimeZone zone)
    : text_(std::move(text)), cron_(cron), zone_(std::move(zone)) {}

Result<Schedule> Schedule::parse(std::string_view text) {
  StoredSchedule given{.expression = with_single_spaces(text)};
  std::string& expression = given.expression;
  const bool names_zone = expression.starts_with("CRON_TZ=") || expression.starts_with("TZ=");
  if (names_zone) {
    const std::size_t start = expression.find('=') + 1;
    const std::size_t end = std::min(expression.find(' '), expression.size());
    given.zone = expression.substr(start, end - start);
    std::erase_if(given.zone, [](char c) { return c == '"' || c == '\''; });
    expression.erase(0, end + 1);
  } else {
    TRY_ASSIGN(given.zone, host_zone_name());
  }
  expression = in_cron_syntax(expression);
  TRY_ASSIGN(auto schedule, load(given));
  schedule.names_zone_ = names_zone;
  return schedule;
}

Schedule Schedule::in_kubernetes() const {
  Schedule other = *this;
  if (is_due_on_other_days_in_kubernetes(text_)) {
    other.cron_.either_day_matches = !cron_.either_day_matches;
  }
  return other;
}

Result<Schedule> Schedule::load(const StoredSchedule& stored) {
  if (escaped_size(stored.expression) > kCronExpressionBytesMax) {
    return fail(Errc::bad_argument,
                fmt::format("it is longer than {} bytes, where each space, comma and * counts as "
                            "three; use ranges and steps instead of lists",
                            kCronExpressionBytesMax));
  }
  TRY_ASSIGN(const auto cron, parse_cron_expression(stored.expression));
  TRY_ASSIGN(auto zone, TimeZone::load(stored.zone));
  Schedule schedule(stored.expression, cron, std::move(zone));
  constexpr DueTime kAnyMoment(std::chrono::sys_days(std::chrono::year(2026) / 1 / 1));
  if (cron.minutes.none() || cron.hours.none() ||
      !schedule.find(kAnyMoment, std::chrono::days(1))) {
    return fail(Errc::bad_argument,
                "it is never due; check that its date exists, and that each range starts with its "
                "lower end (write 6-7 for Saturday and Sunday)");
  }
  return schedule;
}

bool Schedule::is_equivalent_to(const Schedule& other, DueTime now) const {
  // This many cover a year of a daily job.
  constexpr int kDueTimesCompared = 400;
  bool is_same = cron_ == other.cron_;
  for (int count = 0; is_same && count < kDueTimesCompared; ++count) {
    const DueTime next = next_after(now);
    is_same = next == other.next_after(now);
    now = next;
  }
  return is_same;
}

template <class Visit>
void Schedule::visit_due_times(std::chrono::local_days day, const Visit& visit) const {
  using namespace std::chrono;
  const sys_days around(day.time_since_epoch());
  const seconds offset = zone_.offset_at(around - days(1));
  const bool has_clock_change = offset != zone_.offset_at(around + days(2));
  for (unsigned hour = 0; hour < 24; ++hour) {
    for (unsigned minute = 0; cron_.hours[hour] && minute < 60; ++minute) {
      const local_seconds local = day + hours(hour) + minutes(minute);
      if (!cron_.minutes[minute]) {
        continue;
      }
      if (!has_clock_change) {
        visit(DueTime(local.time_since_epoch() - offset));
      } else if (const auto moments = zone_.moments_of(local); !cron_.follows_clock) {
        visit(moments.first);
      } else if (!moments.is_skipped) {
        visit(moments.first);
        visit(moments.second);
      }
    }
  }
}

// A clock change at midnight can interleave two days, so the search has a day to spare at each end.
std::optional<DueTime> Schedule::find(DueTime moment, std::chrono::days step) const {
  using namespace std::chrono;
  const bool is_forward = step.count() > 0;
  std::optional<DueTime> nearest;
  const auto consider = [&](DueTime due) {
    if (is_forward ? due > moment && (!nearest || due < *nearest)
                   : due <= moment && (!nearest || due > *nearest)) {
      nearest = due;
    }
  };
  local_days day(floor<days>(moment.time_since_epoch() + zone_.offset_at(moment)) - step);
  for (days searched{}; searched < kDueSearchMax; ++searched, day += step) {
    const bool is_last_day = nearest.has_value();
    if (cron_.matches(day)) {
      visit_due_times(day, consider);
    }
    if (is_last_day) {
      break;
    }
  }
  return nearest;
}

DueTime Schedule::next_after(DueTime moment) const {
  return find(moment, std::chrono::days(1)).value_or(moment + kDueSearchMax);
}

DueTime Schedule::latest_until(DueTime moment) const {
  return find(moment, std::chrono::days(-1)).value_or(moment - kDueSearchMax);
}

std::vector<DueTime> Schedule::due_times_until(DueTime moment, DueTime from, Count count) const {
  using namespace std::chrono;
  std::vector<DueTime> times;
  bool has_reached_start = false;
  const auto collect = [&](DueTime due) {
    if (due <= moment) {
      times.push_back(due);
      has_reached_start = has_reached_start || due < from;
    }
  };
  local_days day(floor<days>(moment.time_since_epoch() + zone_.offset_at(moment)) + days(1));
  for (days searched{}; searched < kDueSearchMax; ++searched, day -= days{1}) {
    // As in find(), the search has a day to spare.
    const bool is_last_day = times.size() >= (has_reached_start ? count.least : count.most);
    if (cron_.matches(day)) {
      visit_due_times(day, collect);
    }
    if (is_last_day) {
      break;
    }
  }
  std::ranges::sort(times);
  times.erase(std::ranges::unique(times).begin(), times.end());
  const auto recent = static_cast<std::size_t>(times.end() - std::ranges::lower_bound(times, from));
  const std::size_t kept = std::min(times.size(), std::clamp(recent + 1, count.least, count.most));
  times.erase(times.begin(), times.end() - static_cast<std::ptrdiff_t>(kept));
  return times;
}

DueRun Schedule::run_starting_at(WallTime now) const {
  const auto run_for = [&](DueTime due) {
    const DueTime next = next_after(due);
    const DueTime start = whole_seconds(now);
    return DueRun{.due = due,
                  .next = next,
                  .next_may_start = next - std::min(kEarlyStartMax, (next - due) / 4),
                  .change_applies = start - due <= kPunctualStartMax ? due : start};
  };
  const DueRun latest = run_for(latest_until(whole_seconds(now)));
  return whole_seconds(now) >= latest.next_may_start ? run_for(latest.next) : latest;
}

std::string Schedule::moment_text(DueTime moment, DueTime now) const {
  using namespace std::chrono;
  constexpr std::array kWeekdays{"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
  const DueTime local = moment + zone_.offset_at(moment);
  const std::string digits = due_key(local);
  return fmt::format("{} {}{} {}", kWeekdays.at(weekday(floor<days>(local)).c_encoding()),
                     abs(now - moment) >= days(6) ? digits.substr(0, digits.find('T')) + ' ' : "",
                     digits.substr(digits.find('T') + 1, std::string_view("03:07").size()),
                     zone_.abbreviation_at(moment));
}

}  // namespace dexlock
