#include "protocol/record/job_schedule.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

#include "base/escape.hpp"
#include "base/fields.hpp"
#include "protocol/record/annotations.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/older_keys.hpp"
#include "protocol/record/record_extensions.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kGracePart = "grace=";

std::uint64_t storable_job_time(WallTime time) {
  return static_cast<std::uint64_t>(std::clamp(time, WallTime(0), kWallTimeMax).count());
}

std::string two_digits(std::int64_t number) {
  return (number < 10 ? "0" : "") + std::to_string(number);
}

}  // namespace

std::optional<StoredSchedule> ScheduleFormat::parse(std::string_view text) {
  // A later version may append parts.
  constexpr std::size_t kPartsMax = 16;
  const auto parts = split_fields(text, ':', kPartsMax);
  if (!parts || parts->size() < 3) {
    return std::nullopt;
  }
  const auto since = parse_wall_time((*parts)[0]);
  auto zone = unescape_text((*parts)[1]);
  auto expression = unescape_text((*parts)[2]);
  if (!since || !zone || !expression) {
    return std::nullopt;
  }
  StoredSchedule schedule{std::move(*expression), std::move(*zone),
                          DueTime(std::chrono::floor<std::chrono::seconds>(*since))};
  for (std::size_t at = 3; at < parts->size(); ++at) {
    const std::string_view part = (*parts)[at];
    schedule.is_replacement = schedule.is_replacement || part == "changed";
    if (part.starts_with(kGracePart)) {
      schedule.grace = parse_wall_time(part.substr(kGracePart.size())).transform([](WallTime time) {
        return std::chrono::floor<std::chrono::seconds>(time);
      });
    }
  }
  return schedule;
}

std::string ScheduleFormat::print(const StoredSchedule& value) {
  std::string text;
  append(text, storable_job_time(value.since.time_since_epoch()), ':', Escaped{value.zone}, ':',
         Escaped{value.expression}, value.is_replacement ? ":changed" : "");
  if (value.grace) {
    append(text, ':', kGracePart, storable_job_time(*value.grace));
  }
  return text;
}

std::optional<WallTime> StartMarkFormat::parse(std::string_view text) {
  return parse_wall_time(text);
}

std::string StartMarkFormat::print(const WallTime& value) {
  return std::to_string(storable_job_time(value));
}

std::optional<StoredSchedule> stored_schedule(const Record& record) {
  return record.schedule.value();
}

void set_schedule(Record& record, const std::optional<StoredSchedule>& schedule) {
  if (schedule) {
    set_extra(record, &Record::schedule, *schedule);
  } else {
    erase_extra(record, &Record::schedule);
  }
}

Change store_schedule(const Record& base, const StoredSchedule& schedule, const OpId& op) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (is_state_in_transit(base)) {
    return Change::decline(Declined::gate_closed);
  }
  const auto stored = stored_schedule(base);
  const bool has_same_text = stored && stored->has_text_of(schedule);
  if (has_same_text && stored->grace == schedule.grace) {
    return base.op == op ? Change::write(base) : Change::decline(Declined::held);
  }
  Record next = base;
  next.op = op;
  StoredSchedule wanted = has_same_text ? *stored : schedule;
  wanted.grace = schedule.grace;
  if (stored && !has_same_text) {
    wanted.is_replacement = true;
    // Hosts that disagree would otherwise excuse a failing job with every start.
    const auto success = base.last_run ? base.last_run->last_success : std::nullopt;
    if (stored->is_replacement && (!success || *success < stored->since)) {
      wanted.since = std::min(wanted.since, stored->since);
    }
  }
  set_schedule(next, wanted);
  return has_room_for_grant(next) ? Change::write(std::move(next))
                                  : Change::decline(Declined::no_room);
}

std::string due_key(DueTime due) {
  const auto day = std::chrono::floor<std::chrono::days>(due);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock_time(due - day);
  return std::to_string(static_cast<int>(date.year())) + '-' +
         two_digits(static_cast<unsigned>(date.month())) + '-' +
         two_digits(static_cast<unsigned>(date.day())) + 'T' +
         two_digits(clock_time.hours().count()) + ':' + two_digits(clock_time.minutes().count()) +
         ':' + two_digits(clock_time.seconds().count()) + 'Z';
}

std::optional<DueTime> parse_due_key(std::string_view key) {
  using namespace std::chrono;
  if (key.size() != std::string_view("2026-12-29T02:07:00Z").size()) {
    return std::nullopt;
  }
  const auto number = [key](std::size_t at, std::size_t digits) {
    unsigned value = 0;
    std::from_chars(key.data() + at, key.data() + at + digits, value);
    return value;
  };
  const year_month_day date(year(static_cast<int>(number(0, 4))), month(number(5, 2)),
                            day(number(8, 2)));
  if (!date.ok()) {
    return std::nullopt;
  }
  const DueTime due =
      sys_days(date) + hours(number(11, 2)) + minutes(number(14, 2)) + seconds(number(17, 2));
  return due_key(due) == key ? std::optional(due) : std::nullopt;
}

bool needs_start_mark(const Record& record, std::string_view job_key, WallTime now) {
  // The first run of a job may get the lock before its schedule is stored.
  const auto due = parse_due_key(job_key);
  return due ? now > due->time_since_epoch() + kPromptStartMax : record.schedule.is_present();
}

Change mark_start(const Record& base, const ClientId& client, FencingToken token, WallTime start,
                  const OpId& op) {
  Change change = confirm(base, client, token);
  if (!change.next || base.version > kRecordVersion) {
    return change.next ? Change::decline(Declined::too_new) : change;
  }
  change.next->op = op;
  Holder& holder = *std::ranges::find(change.next->holders, token, &Holder::token);
  set_extra(holder, &Holder::since, start);
  return Change::write_if_room(std::move(*change.next));
}

std::optional<WallTime> marked_start(const Holder& holder) { return holder.since.value(); }

std::string host_in_description(std::string_view who) {
  who = who.substr(0, who.find(" pid "));
  const std::size_t at = who.rfind('@');
  return std::string(who.substr(at == std::string_view::npos ? 0 : at + 1, kHostBytesMax));
}

bool JobFacts::is_done(DueTime due) const {
  return std::ranges::count(done_hashes, job_key_hash(due_key(due))) > 0;
}

JobFacts job_facts(const Record& record) {
  JobFacts facts{.has_run_repeatedly = has_run_repeatedly(record)};
  // The schedule of a lock that has moved is checked on its new servers.
  if (record.gate.state != GateState::moved) {
    facts.schedule = stored_schedule(record);
  }
  if (!facts.schedule) {
    return facts;
  }
  facts.done_hashes = older_keys(record);
  for (const DoneJob& job : record.done) {
    facts.done_hashes.push_back(job_key_hash(job.key));
  }
  facts.finished = record.done;
  facts.log = run_log(record);
  if (const auto departed = latest_departure(record)) {
    facts.runs[departed->token.value] = {.client = departed->client};
  }
  for (const Holder& holder : record.holders) {
    facts.runs[holder.token.value] = {.client = holder.client, .start = marked_start(holder)};
  }
  return facts;
}

}  // namespace dexlock
