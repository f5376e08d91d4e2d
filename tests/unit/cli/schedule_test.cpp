// tests/cli/schedule_oracle.py compares many more due times with other implementations.
#include "cli/jobs/schedule.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>

#include "cli/jobs/schedule_warnings.hpp"

namespace dexlock::schedule_test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

DueTime at(const std::string& text) { return *parse_due_key("2027-" + text + 'Z'); }
WallTime wall(const std::string& text) { return at(text).time_since_epoch(); }
Schedule berlin(const std::string& text) {
  return *Schedule::parse("CRON_TZ=Europe/Berlin " + text);
}

TEST(Schedule, RefusesWithTheCause) {
  const std::map<std::string, std::string> causes{
      {"TZ=UTC 0 3 * *", "but has 4"},
      {"TZ=UTC 60 3 * * *", "the minute \"60\""},
      {"TZ=UTC 0 3 * * monday", "three-letter name"},
      {"TZ=UTC 0 3 * * 5#3", "the day of the week"},
      {"TZ=UTC 5/x * * * *", "not a positive number"},
      {"TZ=UTC */0 * * * *", "not a positive number"},
      {"TZ=UTC 0 0 30 feb *", "never due"},
      {"TZ=UTC 0 0 * * sat-sun", "never due"},
      {"TZ=UTC @reboot", "no due times"},
      {"TZ=Mars/Olympus @daily", "is unknown"},
      {"TZ=../../../etc/localtime @daily", "is unknown"},
      {"TZ=UTC " + std::string(800, '0') + " * * * *", "longer than"}};
  for (const auto& [text, cause] : causes) {
    const auto schedule = Schedule::parse(text);
    ASSERT_FALSE(schedule) << text;
    EXPECT_THAT(schedule.error().text, HasSubstr(cause));
  }
}

TEST(Schedule, AnEarlyStartCountsForTheComingTime) {
  const Schedule daily = berlin("7 3 * * *");
  EXPECT_EQ(daily.run_starting_at(wall("01-05T02:06:30")).due, at("01-05T02:07:00"));
  EXPECT_EQ(daily.run_starting_at(wall("01-05T02:06:29")).due, at("01-04T02:07:00"));
  const Schedule minutely = berlin("* * * * *");
  EXPECT_EQ(minutely.run_starting_at(wall("01-05T02:06:45")).due, at("01-05T02:07:00"));
  EXPECT_EQ(minutely.run_starting_at(wall("01-05T02:06:44")).due, at("01-05T02:06:00"));
}

TEST(Schedule, OtherSpellingsAndZoneNamesAreEquivalent) {
  const DueTime now = at("01-05T00:00:00");
  EXPECT_TRUE(
      berlin("@daily").is_equivalent_to(*Schedule::parse("TZ=Europe/Rome  0 00 * * *\r"), now));
  EXPECT_FALSE(berlin("@daily").is_equivalent_to(*Schedule::parse("TZ=Africa/Lagos @daily"), now));
  EXPECT_FALSE(berlin("@daily").is_equivalent_to(berlin("@weekly"), now));
}

TEST(Schedule, FindsTheNameOfACopiedZoneFile) {
  const std::filesystem::path etc = testing::TempDir() + "zone" + std::to_string(::getpid());
  std::filesystem::create_directory(etc);
  ::unsetenv("TZ");
  EXPECT_EQ(host_zone_name(etc), "UTC");
  std::filesystem::copy_file("/usr/share/zoneinfo/Asia/Kathmandu", etc / "localtime");
  EXPECT_EQ(TimeZone::load(*host_zone_name(etc))->offset_at(at("01-05T00:00:00")), 5h + 45min);
  std::filesystem::remove_all(etc);
}

TEST(Schedule, StoresTheSyntaxOfKubernetesInThatOfCron) {
  const std::map<std::string, std::string> stored{
      {"0/15 * ? * *", "*/15 * * * *"},
      {"5/10 0/2 * * ?", "5-59/10 */2 * * *"},
      {"0 0 1/2 feb/3 mon/2", "0 0 1-31/2 2-12/3 1-6/2"},
      {"0 0 ?/2,4 * *", "0 0 1-31/2,4 * *"}};
  for (const auto& [text, expected] : stored) {
    EXPECT_EQ(berlin(text).stored({}).expression, expected);
  }
}

TEST(Schedule, KnowsWhatOtherSchedulersReadDifferently) {
  const DueTime now = at("01-05T00:00:00");
  for (const char* text : {"0 0 */2 * mon", "0 0 1-7 * */7", "0 0 1,* * mon", "0 0 */2 * */2"}) {
    EXPECT_FALSE(berlin(text).in_kubernetes().is_equivalent_to(berlin(text), now)) << text;
  }
  for (const char* text : {"0 0 */2 * *", "0 0 1 * mon", "0 0 ? * mon", "0 0 1/2 * 1", "@weekly"}) {
    EXPECT_TRUE(berlin(text).in_kubernetes().is_equivalent_to(berlin(text), now)) << text;
  }
  const Schedule daily = berlin("@daily");
  EXPECT_TRUE(daily.in_zone("Europe/Rome")->is_equivalent_to(daily, now));
  // This zone differs only in summer.
  EXPECT_FALSE(daily.in_zone("Africa/Lagos")->is_equivalent_to(daily, now));
  EXPECT_FALSE(backward_range_warning(daily));
  EXPECT_THAT(backward_range_warning(berlin("0 0 * * wed,sat-sun")).value_or(""),
              HasSubstr("\"sat-sun\""));
}

TEST(Schedule, ListsTheSameDueTimesAsItFindsOneByOne) {
  for (const char* text : {"*/20 * * * *", "30 2 * * *", "0 0 29 2 *"}) {
    const Schedule schedule = berlin(text);
    const DueTime now = at("10-31T05:00:00");
    const auto times = schedule.due_times_until(now, now - 30h, {.least = 3, .most = 200});
    ASSERT_GE(times.size(), 3U);
    EXPECT_LT(times.front(), now - 30h);
    DueTime expected = schedule.latest_until(now);
    for (auto time = times.rbegin(); time != times.rend(); ++time) {
      EXPECT_EQ(*time, expected) << text;
      expected = schedule.previous(expected);
    }
  }
}

// The file stands for one from another release of the database.
TEST(Schedule, FindsAZoneByItsCurrentRule) {
  const std::filesystem::path etc = testing::TempDir() + "rule" + std::to_string(::getpid());
  std::filesystem::create_directories(etc / "zoneinfo");
  ::unsetenv("TZ");
  std::ofstream(etc / "zoneinfo/UTC") << "TZif2\nJST-9\n";
  std::filesystem::create_symlink(etc / "zoneinfo/UTC", etc / "localtime");
  EXPECT_EQ(host_zone_name(etc), "Asia/Tokyo");
  std::filesystem::remove_all(etc);
}

}  // namespace
}  // namespace dexlock::schedule_test
