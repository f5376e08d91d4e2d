// tests/released/texts: lines that version 0.1.0 has written, each behind its kind. What is read
// whole can be written again as it was.
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "client/host/host_memory.hpp"
#include "failover/guard_trace.hpp"
#include "failover/rules/package_records.hpp"
#include "os/small_file.hpp"
#include "protocol/session/saved.hpp"
#include "protocol/wire/greeting_line.hpp"
#include "protocol/wire/reply_line.hpp"
#include "protocol/wire/request_line.hpp"
#include "scratch_directory.hpp"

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
  return again ? Text(again->erase(again->find(kLater), kLater.size())) : again;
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
      {"owner", [](const auto& text) { return written(parse_saved(text), saved_text); }},
      {"seen", seen_again},
      {"control",
       [](const auto& text) {
         return written(parse_control(text),
                        [](const ControlRecord& control) { return text_of(control); });
       }},
      {"report", report_again}};
  std::ifstream file(DEXLOCK_SOURCES "/tests/released/texts");
  std::map<std::string, int> read;
  std::string kind;
  std::string text;
  while (file >> kind && file.ignore() && std::getline(file, text)) {
    ASSERT_TRUE(kinds.contains(kind)) << kind;
    EXPECT_EQ(kinds.at(kind)(text), text) << kind;
    ++read[kind];
  }
  EXPECT_EQ(read.size(), kinds.size());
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

}  // namespace
}  // namespace dexlock::released_test
