// tests/released/texts has lines that version 0.1.0 has written, texts-2 has those of 0.5.0, and
// texts-3 has those that are new in 0.6.0. Each line starts with its kind. A line that is parsed
// completely can be written again unchanged.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <fstream>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "client/host/host_memory.hpp"
#include "failover/guard_trace.hpp"
#include "failover/rules/package_records.hpp"
#include "os/small_file.hpp"
#include "protocol/lease/reservation_watch.hpp"
#include "protocol/record/annotations.hpp"
#include "protocol/record/job_client.hpp"
#include "protocol/record/job_schedule.hpp"
#include "protocol/record/longer_terms.hpp"
#include "protocol/record/record_text.hpp"
#include "protocol/record/run_log.hpp"
#include "protocol/session/saved.hpp"
#include "protocol/wire/greeting_line.hpp"
#include "protocol/wire/reply_line.hpp"
#include "protocol/wire/request_line.hpp"
#include "scratch_directory.hpp"
#include "unit/source_tree.hpp"

namespace dexlock::released_test {
namespace {

using Text = std::optional<std::string>;

template <typename Value, typename Write>
Text written(const Value& value, Write write) {
  return value ? Text(write(*value)) : std::nullopt;
}

// Its lines are separated by tabs here.
Text seen_again(std::string text) {
  std::ranges::replace(text, '\t', '\n');
  Text again = written(parse_seen(text + '\n'), seen_text);
  if (again) {
    again->pop_back();
    std::ranges::replace(*again, '\n', '\t');
  }
  return again;
}

// A word has come since, which was empty then.
Text report_again(const std::string& text) {
  constexpr std::string_view kLater = " waits=";
  Text again =
      written(parse_report(text), [](const HostReport& report) { return text_of(report); });
  return again && !text.contains(kLater) ? Text(again->erase(again->find(kLater), kLater.size()))
                                         : again;
}

// Returns the kind and the text of each line.
std::vector<std::pair<std::string, std::string>> sample_lines(const std::string& name) {
  std::ifstream file(source_path("tests/released/" + name));
  std::vector<std::pair<std::string, std::string>> lines;
  std::string kind;
  std::string text;
  while (file >> kind && file.ignore() && std::getline(file, text)) {
    lines.emplace_back(kind, text);
  }
  return lines;
}

// Returns the lines of one kind in texts-3.
std::vector<std::string> third_texts(std::string_view wanted) {
  std::vector<std::string> texts;
  for (const auto& [kind, text] : sample_lines("texts-3")) {
    if (kind == wanted) {
      texts.push_back(text);
    }
  }
  return texts;
}

SeenLock seen_in(std::string text) {
  std::ranges::replace(text, '\t', '\n');
  return parse_seen(text + '\n').value();
}

TEST(Released, TextsAreReadWhole) {
  const std::map<std::string, std::function<Text(const std::string&)>> kinds{
      {"greeting",
       [](const auto& text) {
         return written(parse_greeting_line(text),
                        [](const Greeting& greeting) { return greeting_line(greeting); });
       }},
      {"request",
       [](const auto& text) {
         return written(parse_request_line(text),
                        [](const NumberedRequest& request) { return request_line(request); });
       }},
      {"reply", [](const auto& text) { return written(parse_reply_line(text), reply_line); }},
      {"record",
       [](const auto& text) {
         return written(parse_record(text),
                        [](const Record& record) { return record_text(record); });
       }},
      {"owner", [](const auto& text) { return written(parse_saved(text), saved_text); }},
      {"seen", seen_again},
      {"control",
       [](const auto& text) {
         return written(parse_control(text),
                        [](const ControlRecord& control) { return text_of(control); });
       }},
      {"report", report_again}};
  for (const auto& [name, count] :
       {std::pair("texts", kinds.size() - 1), {"texts-2", kinds.size()}, {"texts-3", 5U}}) {
    std::map<std::string, int> read;
    for (const auto& [kind, text] : sample_lines(name)) {
      ASSERT_TRUE(kinds.contains(kind)) << kind;
      EXPECT_EQ(kinds.at(kind)(text), text) << kind;
      ++read[kind];
    }
    EXPECT_EQ(read.size(), count) << name;
  }
}

// A record keeps unknown fields as text, so writing it again does not show that they are parsed.
TEST(Released, TheFieldsOfScheduledJobsAreUnderstood) {
  std::vector<Record> records;
  for (const auto& [kind, text] : sample_lines("texts-2")) {
    if (kind == "record") {
      records.push_back(parse_record(text).value());
    }
  }
  ASSERT_EQ(records.size(), 5U);
  for (const Record& record : records) {
    EXPECT_TRUE(record.later_fields.empty()) << record_text(record);
  }
  const StoredSchedule schedule = stored_schedule(records[0]).value();
  EXPECT_EQ(schedule.text(), "CRON_TZ=Europe/Berlin 7 3 * * *");
  EXPECT_TRUE(schedule.is_replacement);
  EXPECT_EQ(job_facts(records[0]).finished.at(0).key, "2026-12-30T02:07:00Z");
  EXPECT_TRUE(has_run_repeatedly(records[1]));
  EXPECT_EQ(records[2].last.value().token, FencingToken{1});
  EXPECT_EQ(latest_departure(records[2]).value().token, FencingToken{2});
  EXPECT_TRUE(job_facts(records[3]).runs.at(2).start);
  EXPECT_TRUE(has_job_key(records[4].holders.at(0).client, "v42"));
}

TEST(Released, TheGracePeriodAndTheRunLogAreUnderstood) {
  const Record record = parse_record(third_texts("record").at(0)).value();
  EXPECT_TRUE(record.later_fields.empty());
  const StoredSchedule schedule = stored_schedule(record).value();
  EXPECT_EQ(schedule.text(), "CRON_TZ=Europe/Berlin 7 3 * * *");
  EXPECT_EQ(schedule.grace, std::chrono::seconds(5400));

  const std::vector<LoggedRun> log = run_log(record);
  ASSERT_EQ(log.size(), 3U);
  EXPECT_EQ(log[0].token, 1U);
  EXPECT_EQ(log[0].job, job_tag("2026-12-31T02:07:00Z"));
  EXPECT_EQ(log[0].start.value().time_since_epoch().count(), 1798734393);
  EXPECT_EQ(log[0].end.time_since_epoch().count(), 1798734395);
  EXPECT_FALSE(log[0].has_succeeded);
  EXPECT_EQ(log[0].exit_status, 3);
  EXPECT_EQ(log[0].host, "web1");
  EXPECT_EQ(log[1].how, EndKind::broken);
  EXPECT_TRUE(log[1].job.empty());
  EXPECT_FALSE(log[1].start);
  EXPECT_EQ(log[2].token, 3U);
  EXPECT_TRUE(log[2].has_succeeded);
}

TEST(Released, ARenewedReservationAndItsObservationAreUnderstood) {
  const Record record = parse_record(third_texts("record").at(1)).value();
  ASSERT_EQ(record.reservations.size(), 1U);
  const Reservation& reservation = record.reservations[0];
  EXPECT_EQ(reservation.key, "job-83");
  EXPECT_EQ(reservation.who, "root@web1 pid 19559 reserve");
  const ReservationRenewal renewal = reservation.renewal.value();
  EXPECT_EQ(renewal.length, std::chrono::minutes(2));
  EXPECT_EQ(renewal.fixed_end, WallTime(1798737996227));
  EXPECT_EQ(renewal.mark, "8434b87fd0c2");

  // The first ticket is the observer's own, and the second stands for the renewal.
  const SeenLock seen = seen_in(third_texts("seen").at(0));
  ASSERT_EQ(seen.tickets.size(), 2U);
  ReservationWatch watch(0);
  EXPECT_FALSE(watch.recall(seen.tickets[0]));
  EXPECT_TRUE(watch.recall(seen.tickets[1]));
  const Instant since{.boot = Nanoseconds(13516061847451), .raw = Nanoseconds(13515911055708)};
  const std::chrono::seconds watched(90);
  EXPECT_EQ(watch.time_left(renewal, {.boot = since.boot + watched, .raw = since.raw + watched}),
            std::chrono::seconds(30));
}

// The holder has raised its timeout from 100 seconds, and its stop timeout from 10 seconds.
TEST(Released, AHolderWithRaisedTimeoutsContinuesItsGrant) {
  const Record record = parse_record(third_texts("record").at(2)).value();
  ASSERT_EQ(record.holders.size(), 1U);
  const Holder& raised = record.holders[0];
  EXPECT_EQ(raised.token, FencingToken{1});
  EXPECT_EQ(raised.terms.lease, std::chrono::seconds(200));
  EXPECT_EQ(raised.terms.stop, std::chrono::seconds(30));
  Holder granted = raised;
  granted.op = OpId{std::string("k3f9")};
  granted.terms.lease = std::chrono::seconds(100);
  granted.terms.stop = std::chrono::seconds(10);
  EXPECT_TRUE(continues_grant(granted, raised));
}

TEST(Released, LargeRoundsAreUnderstood) {
  const std::vector<std::uint64_t> rounds{(1ULL << 31U) + 1, (1ULL << 62U) - 999};
  std::vector<std::uint64_t> requested;
  for (const std::string& text : third_texts("request")) {
    const NumberedRequest request = parse_request_line(text).value();
    requested.push_back(std::get<Accept>(std::get<KeyRequest>(request.line).request).ballot.round);
  }
  EXPECT_EQ(requested, rounds);
  std::vector<std::uint64_t> accepted;
  for (const std::string& text : third_texts("reply")) {
    const NumberedReply reply = parse_reply_line(text).value();
    accepted.push_back(std::get<Answer>(reply.reply).state.accepted.round);
  }
  EXPECT_EQ(accepted, rounds);
  EXPECT_EQ(seen_in(third_texts("seen").at(1)).round, rounds[0]);
}

TEST(Released, TheReportOfAHostThatCannotTakeOverIsUnderstood) {
  const HostReport report = parse_report(third_texts("report").at(0)).value();
  EXPECT_EQ(report.state, PackageState::standby);
  EXPECT_FALSE(report.ready);
  EXPECT_EQ(report.waits, kCannotTakeOver);
  EXPECT_TRUE(report.error.starts_with("watchdog /srv/watchdog cannot be opened: "));
}

// What stops the package was added to it later.
TEST(Released, TheTraceOfAGuardIsRead) {
  const ScratchDirectory directory;
  const auto boot = read_small("/proc/sys/kernel/random/boot_id", 64);
  ASSERT_TRUE(boot);
  static_cast<void>(directory.write(
      "guard-trace", *boot + "DEXLOCK_GUARD=67.1406581\n/sys/fs/cgroup/unified/dex-lock.67\n"));
  const auto trace = read_trace(directory.path());
  ASSERT_TRUE(trace);
  EXPECT_EQ(trace->mark, "DEXLOCK_GUARD=67.1406581");
  EXPECT_EQ(trace->group, "/sys/fs/cgroup/unified/dex-lock.67");
  EXPECT_TRUE(trace->stop.empty());
}

// Version 0.5.0 has written this file. Its first line is the boot ID.
TEST(Released, TheTraceOfAGuardHasTheStopCommands) {
  const ScratchDirectory directory;
  const auto boot = read_small("/proc/sys/kernel/random/boot_id", 64);
  const auto sample = read_small(source_path("tests/released/guard-trace-2"), 1024);
  ASSERT_TRUE(boot && sample);
  static_cast<void>(directory.write("guard-trace", *boot + sample->substr(sample->find('\n') + 1)));
  const auto trace = read_trace(directory.path());
  ASSERT_TRUE(trace);
  ASSERT_EQ(trace->stop.size(), 1U);
  EXPECT_EQ(trace->stop[0].words, (std::vector<std::string>{"/srv/conf/failover/web", "stop"}));
  EXPECT_EQ(trace->stop[0].limit, std::chrono::seconds(30));
}

}  // namespace
}  // namespace dexlock::released_test
