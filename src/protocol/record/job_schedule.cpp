#include "protocol/record/job_schedule.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

#include "base/digest.hpp"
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
constexpr std::string_view kCommandPart = "command=";
constexpr std::string_view kProgramPart = "program=";
constexpr std::string_view kReplacedPart = "was=";
constexpr std::string_view kCarriedPart = "open=";
constexpr std::string_view kSincePart = "from=";
constexpr std::string_view kSnoozePart = "snooze=";

constexpr std::size_t kCommandSaltDigits = 8;
// This is enough to tell a few commands apart, and too short to identify a strong secret.
constexpr std::size_t kCommandHashDigits = 6;

constexpr std::size_t kDigestDigits = kCommandSaltDigits + kCommandHashDigits;
constexpr std::string_view kScheduledMark = "scheduled:";

std::string_view without_scheduled_mark(std::string_view command) {
  return command.substr(command.starts_with(kScheduledMark) ? kScheduledMark.size() : 0);
}

// Ignores a part that is unknown or malformed.
void read_schedule_part(std::string_view part, StoredSchedule& schedule) {
  const auto in_seconds = [](WallTime time) {
    return std::chrono::floor<std::chrono::seconds>(time);
  };
  const std::string_view value = part.substr(part.find('=') + 1);
  const auto time = parse_wall_time(value.substr(0, value.find(',')));
  const std::string_view rest = value.contains(',') ? value.substr(value.find(',') + 1) : "";
  if (part == "changed") {
    schedule.is_replacement = true;
  } else if (part.starts_with(kGracePart)) {
    schedule.grace = parse_wall_time(value).transform(in_seconds);
  } else if (part.starts_with(kCommandPart) && value.size() == kDigestDigits) {
    schedule.command_digest = value;
  } else if (part.starts_with(kProgramPart) && value.size() == kDigestDigits) {
    schedule.program_digest = value;
  } else if (part.starts_with(kReplacedPart) && value.size() == kDigestDigits) {
    schedule.replaced_digest = value;
  } else if (part.starts_with(kCarriedPart) && time) {
    if (const auto next = parse_wall_time(rest)) {
      schedule.carried = CarriedDue{DueTime(in_seconds(*time)), DueTime(in_seconds(*next))};
    }
  } else if (part.starts_with(kSincePart) && time) {
    schedule.since = DueTime(in_seconds(*time));
  } else if (part.starts_with(kSnoozePart) && time) {
    if (auto who = unescape_text(rest)) {
      schedule.snooze = JobSnooze{std::move(*who), *time};
    }
  }
}

Change write_with_schedule(Record next, const StoredSchedule& schedule, const OpId& op) {
  next.op = op;
  set_schedule(next, schedule);
  return has_room_for_grant(next) ? Change::write(std::move(next))
                                  : Change::decline(Declined::no_room);
}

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
    read_schedule_part((*parts)[at], schedule);
  }
  return schedule;
}

std::string ScheduleFormat::print(const StoredSchedule& value) {
  // Versions up to 0.6.0 ignore the carried due time, and excuse everything before the first part.
  const DueTime first = value.carried ? std::min(value.since, value.carried->due) : value.since;
  std::string text;
  append(text, storable_job_time(first.time_since_epoch()), ':', Escaped{value.zone}, ':',
         Escaped{value.expression}, value.is_replacement ? ":changed" : "");
  if (value.grace) {
    append(text, ':', kGracePart, storable_job_time(*value.grace));
  }
  if (!value.command_digest.empty()) {
    append(text, ':', kCommandPart, value.command_digest);
  }
  if (const auto& carried = value.carried) {
    append(text, ':', kCarriedPart, storable_job_time(carried->due.time_since_epoch()), ',',
           storable_job_time(carried->next.time_since_epoch()));
  }
  if (first != value.since) {
    append(text, ':', kSincePart, storable_job_time(value.since.time_since_epoch()));
  }
  if (const auto& snooze = value.snooze) {
    append(text, ':', kSnoozePart, storable_job_time(snooze->until), ',', Escaped{snooze->who});
  }
  if (!value.program_digest.empty()) {
    append(text, ':', kProgramPart, value.program_digest);
  }
  if (!value.replaced_digest.empty()) {
    append(text, ':', kReplacedPart, value.replaced_digest);
  }
  return text;
}

std::string new_digest_salt(std::string_view seed) {
  return sha256_hex(seed).substr(0, kCommandSaltDigits);
}

std::string salted_digest(std::string_view salt, std::string_view text) {
  const std::string start(salt.substr(0, kCommandSaltDigits));
  return start + sha256_hex(start + std::string(text)).substr(0, kCommandHashDigits);
}

bool is_digest_of(std::string_view digest, std::string_view text) {
  return digest == salted_digest(digest, text);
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

Change store_schedule(const Record& base, const std::optional<StoredSchedule>& expected,
                      const StoredSchedule& schedule, const OpId& op) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (is_state_in_transit(base)) {
    return Change::decline(Declined::gate_closed);
  }
  if (stored_schedule(base) != expected) {
    return base.op == op ? Change::write(base) : Change::decline(Declined::held);
  }
  return write_with_schedule(base, schedule, op);
}

Change store_snooze(const Record& base, const std::optional<JobSnooze>& snooze, const OpId& op) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (is_state_in_transit(base)) {
    return Change::decline(Declined::gate_closed);
  }
  auto schedule = stored_schedule(base);
  if (!schedule) {
    return Change::decline(Declined::not_held);
  }
  schedule->snooze = snooze;
  return write_with_schedule(base, *schedule, op);
}

std::string command_fingerprint(std::span<const std::string> words) {
  std::string fingerprint;
  for (const std::string& word : words) {
    fingerprint += word;
    fingerprint += '\0';
  }
  return sha256_hex(fingerprint);
}

std::string scheduled_fingerprint(std::span<const std::string> words) {
  return std::string(kScheduledMark) + command_fingerprint(words);
}

bool is_other_command(const Record& record, std::string_view command) {
  if (command.empty() || command.starts_with(kScheduledMark)) {
    return false;
  }
  const auto schedule = stored_schedule(record);
  return schedule && !schedule->command_digest.empty() &&
         !is_digest_of(schedule->command_digest, command);
}

DoneJob done_by_command(DoneJob job, const Record& record, std::string_view command) {
  job.is_other_command = is_other_command(record, command);
  if (command.empty() || !parse_due_key(job.key)) {
    return job;
  }
  // A due time is much shorter than the longest key, so the digest needs no room of its own.
  const auto schedule = stored_schedule(record);
  if (schedule || command.starts_with(kScheduledMark)) {
    const std::string salt = schedule && !schedule->command_digest.empty()
                                 ? schedule->command_digest
                                 : new_digest_salt(job.who + std::to_string(job.at));
    job.later_fields.push_back(std::string(kCommandPart) +
                               salted_digest(salt, without_scheduled_mark(command)));
  }
  return job;
}

bool was_done_by_other_command(const DoneJob& job, std::string_view command) {
  return command.starts_with(kScheduledMark) &&
         std::ranges::any_of(job.later_fields, [&](std::string_view part) {
           return part.starts_with(kCommandPart) &&
                  part.size() == kCommandPart.size() + kDigestDigits &&
                  !is_digest_of(part.substr(kCommandPart.size()), without_scheduled_mark(command));
         });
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
  facts.schedule = stored_schedule(record);
  if (!facts.schedule) {
    return facts;
  }
  facts.is_moved = record.gate.state == GateState::moved;
  facts.done_hashes = older_keys(record);
  for (const DoneJob& job : record.done) {
    facts.done_hashes.push_back(job_key_hash(job.key));
  }
  facts.finished = record.done;
  std::erase_if(facts.finished, [](const DoneJob& job) { return job.is_other_command; });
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
