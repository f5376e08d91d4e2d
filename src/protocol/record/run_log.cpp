#include "protocol/record/run_log.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/escape.hpp"
#include "base/fields.hpp"
#include "base/text.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/job_client.hpp"
#include "protocol/record/job_schedule.hpp"
#include "protocol/record/record_text.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock {
namespace {

// At least 75 successes fit, which is more than an hourly check needs of the most frequent job.
constexpr std::size_t kRunLogBytesMax = 3072;
// The log leaves this much of the record free, which is enough for a value and a holder.
constexpr std::size_t kRunLogSpareBytes = 3584;
constexpr std::size_t kLoggedRunParts = 6;
constexpr std::string_view kLoggedSuccess = "ok";

std::chrono::sys_seconds logged_time(WallTime time) {
  return std::chrono::sys_seconds(
      std::chrono::floor<std::chrono::seconds>(std::clamp(time, WallTime(0), kWallTimeMax)));
}

std::string logged_run_text(const LoggedRun& run) {
  const std::string result = run.how != EndKind::released ? std::string(kEndWords[run.how])
                             : run.has_succeeded          ? std::string(kLoggedSuccess)
                                                          : std::to_string(run.exit_status);
  const std::string duration = run.start ? std::to_string((run.end - *run.start).count()) : "";
  std::string text;
  append(text, run.token, ':', Escaped{run.job}, ':', run.end.time_since_epoch().count(), ':',
         duration, ':', result, ':', Escaped{run.host});
  return text;
}

std::optional<LoggedRun> parse_logged_run(std::string_view text) {
  // A later version may append parts.
  const auto parts = split_fields(text, ':', 2 * kLoggedRunParts);
  if (!parts || parts->size() < kLoggedRunParts) {
    return std::nullopt;
  }
  const auto latest = logged_time(kWallTimeMax).time_since_epoch().count();
  const auto token = parse_number((*parts)[0], INT64_MAX);
  auto job = unescape_text((*parts)[1]);
  const auto end = parse_number((*parts)[2], static_cast<std::uint64_t>(latest));
  auto host = unescape_text((*parts)[5]);
  if (!token || !job || !end || !host) {
    return std::nullopt;
  }
  LoggedRun run{.token = *token,
                .job = std::move(*job),
                .end = std::chrono::sys_seconds(std::chrono::seconds(*end)),
                .host = std::move(*host)};
  if (const auto duration = parse_number((*parts)[3], *end)) {
    run.start = run.end - std::chrono::seconds(static_cast<std::int64_t>(*duration));
  }
  const std::string_view result = (*parts)[4];
  if (const auto status = parse_number(result, UINT8_MAX)) {
    run.exit_status = static_cast<int>(*status);
  } else if (result == kLoggedSuccess) {
    run.has_succeeded = true;
  } else {
    run.how = result == kEndWords[EndKind::broken] ? EndKind::broken : EndKind::expired;
  }
  return run;
}

// The entries stay text, so that they keep the parts of later versions.
std::vector<std::string> run_log_entries(const Record& record) {
  std::vector<std::string> entries;
  const std::string_view text = record.logged_runs.text().value_or("");
  for (const std::string_view entry : split_words(text, ",")) {
    entries.emplace_back(entry);
  }
  return entries;
}

void store_run_log(Record& record, const std::vector<std::string>& entries) {
  erase_extra(record, &Record::logged_runs);
  const std::size_t used = record_text(record).size() + kRunLogSpareBytes;
  const std::size_t room =
      std::min(kRunLogBytesMax, kRecordBytesMax - std::min(used, kRecordBytesMax));
  std::string text;
  for (auto entry = entries.rbegin(); entry != entries.rend() && text.size() + entry->size() < room;
       ++entry) {
    text.insert(0, *entry + (text.empty() ? "" : ","));
  }
  if (text.empty()) {
    return;
  }
  set_extra_text(record, &Record::logged_runs, text);
  if (!can_be_read_back(record)) {  // A later version has used up the fields.
    erase_extra(record, &Record::logged_runs);
  }
}

void log_run(Record& record, const Holder& holder, LoggedRun run) {
  run.token = holder.token.value;
  run.job = job_tag_of(holder.client);
  std::vector<std::string> entries = run_log_entries(record);
  entries.push_back(logged_run_text(run));
  store_run_log(record, entries);
}

}  // namespace

std::optional<std::vector<LoggedRun>> RunLogFormat::parse(std::string_view text) {
  std::vector<LoggedRun> runs;
  for (const std::string_view entry : split_words(text, ",")) {
    if (auto run = parse_logged_run(entry)) {
      runs.push_back(std::move(*run));
    }
  }
  return runs;
}

std::vector<LoggedRun> run_log(const Record& record) {
  return record.logged_runs.value().value_or(std::vector<LoggedRun>());
}

void log_outcome(Record& record, const Holder& holder, const JobOutcome& outcome) {
  if (!stored_schedule(record)) {
    return;
  }
  const JobOutcome stored = storable_outcome(outcome);
  const auto start = std::chrono::floor<WallTime>(stored.started.time_since_epoch());
  log_run(record, holder,
          {.start = logged_time(start),
           .end = logged_time(start + stored.duration),
           .has_succeeded = stored.succeeded,
           .exit_status = stored.exit_status,
           .host = stored.succeeded ? "" : stored.host});
}

void log_lost_hold(Record& record, const Holder& holder, EndKind how, WallTime now) {
  // A holder that has stored its outcome was only waiting for the end of --min-hold.
  if (!stored_schedule(record) || is_for_unknown_holder(holder) ||
      (record.last_run && record.last_run->token == holder.token.value)) {
    return;
  }
  const auto start = marked_start(holder);
  log_run(record, holder,
          {.start = start.transform(logged_time),
           .end = logged_time(std::max(now, start.value_or(now))),
           .how = how,
           .host = host_in_description(holder.who)});
}

void forget_logged_runs(Record& record, std::string_view key, WallTime now) {
  const auto future = logged_time(now) + kPromptStartMax;
  std::vector<std::string> entries = run_log_entries(record);
  const auto is_forgotten = [&](const std::string& entry) {
    const auto run = parse_logged_run(entry);
    return key.empty() ||
           (run && run->has_succeeded && run->end > future && run->job == job_tag(key));
  };
  if (std::erase_if(entries, is_forgotten) > 0) {
    store_run_log(record, entries);
  }
  if (parse_due_key(key) <= future || !record.last_run || record.last_run->last_success <= future) {
    return;
  }
  if (record.last_run->outcome.succeeded) {
    record.last_run = {};
  } else {
    record.last_run->last_success.reset();
  }
}

}  // namespace dexlock
