#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/dashboard/dashboard_html.hpp"
#include "cli/dashboard/dashboard_look.hpp"
#include "cli/dashboard/dashboard_request.hpp"
#include "cli/dashboard/dashboard_table.hpp"
#include "server/metrics_writer.hpp"

namespace dexlock::dashboard_test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST(Dashboard, IsAskedByAddressOrByANameOfItsOwn) {
  const std::vector<std::string> names{"Locks.example"};
  for (const char* host : {"127.0.0.1", "127.0.0.1:80", "[::1]", "[::1]:80", "localhost",
                           "LOCALHOST:1", "localhost.", "192.0.2.7:99", "locks.example:443"}) {
    EXPECT_TRUE(is_own_host(host, names)) << host;
  }
  for (const char* host :
       {"", ":80", "evil.example", "localhost.evil.example", "localhost:", "[::1", "[::1]x",
        "[::1]:x", "[]", "127.0.0.1:8x", "a@localhost", "localhost/x", "127.0.0.1.evil.example",
        "2130706433.example", "localhost:1:2"}) {
    EXPECT_FALSE(is_own_host(host, names)) << host;
  }
}

TEST(Dashboard, TakesChangesFromItsOwnOriginOnly) {
  EXPECT_TRUE(is_same_origin({.host = "a:1", .origin = "http://a:1"}));
  EXPECT_TRUE(is_same_origin({.host = "A", .origin = "https://a", .fetch_site = "same-origin"}));
  EXPECT_FALSE(is_same_origin({.host = "a:1", .origin = ""}));
  EXPECT_FALSE(is_same_origin({.host = "", .origin = ""}));
  EXPECT_FALSE(is_same_origin({.host = "a:1", .origin = "null"}));
  EXPECT_FALSE(is_same_origin({.host = "a:1", .origin = "http://a:2"}));
  EXPECT_FALSE(is_same_origin({.host = "a:1", .origin = "http://b://a:1"}));
  EXPECT_FALSE(is_same_origin({.host = "a", .origin = "http://a", .fetch_site = "same-site"}));
}

TEST(Dashboard, ReadsAFormAndNothingElse) {
  const auto read = [](std::string type, std::string body) {
    return form_fields({.content_type = std::move(type), .body = std::move(body)});
  };
  const std::string form = "application/x-www-form-urlencoded";
  const auto fields = read(form + "; charset=utf-8", "a=b+c%26%3d&to=");
  ASSERT_TRUE(fields);
  EXPECT_EQ(fields->at("a"), "b c&=");
  EXPECT_EQ(fields->at("to"), "");
  EXPECT_TRUE(read(form, ""));
  for (const char* body : {"a", "a=%", "a=%4", "a=%4x", "a=1&a=2", "%zz=1"}) {
    EXPECT_FALSE(read(form, body)) << body;
  }
  EXPECT_FALSE(read("text/plain", "a=b"));
  EXPECT_FALSE(read("", "a=b"));
}

TEST(Dashboard, ASecretIsTheWholeSecret) {
  EXPECT_TRUE(same_secret("abc", "abc"));
  EXPECT_FALSE(same_secret("abc", "abd"));
  EXPECT_FALSE(same_secret("ab", "abc"));
  EXPECT_FALSE(same_secret("", "abc"));
}

TEST(Dashboard, TellsTheHostOfAHold) {
  EXPECT_EQ(host_of_hold("u@vm pid 7 failover web on hostb"), "hostb");
  EXPECT_EQ(host_of_hold("u@vm pid 7 sh"), "vm");
  EXPECT_EQ(host_of_hold("alice@corp.example@web1 pid 7 sh"), "web1");
  EXPECT_EQ(host_of_hold("alice@corp.example@vm pid 7 failover web on hostb"), "hostb");
  EXPECT_EQ(host_of_hold("u@vm pid 7 failover a-name-that-was-trunc"), "vm");
  EXPECT_EQ(host_of_hold("u@vm pid 7 echo failover is on hold"), "vm");
  EXPECT_EQ(host_of_hold("nonsense"), "nonsense");
  EXPECT_EQ(host_of_hold(""), "");
}

TEST(Dashboard, HostileTextsStayText) {
  EXPECT_EQ(html_text("<a href='x'>&\"\x1b\n\xff"), "&lt;a href=&#39;x&#39;&gt;&amp;&quot;???");
  DashboardLook look;
  look.packages["<i>"] = {
      .name = "<i>",
      .control = {},
      .hosts = {{.name = "</td><script>", .alive = true, .report = {.error = "</table><b>"}}}};
  look.locks.locks.push_back({.name = "<u>", .closed = "<s>", .waiters = {{.who = "<em>"}}});
  look.servers.servers.push_back({.name = "<q>", .trouble = "<p>"});
  const std::string html = dashboard_html({.look = &look, .nonce = "n", .token = "t"});
  for (const char* tag : {"<i>", "</td><script>", "<b>", "<u>", "<s>", "<em>", "<q>", "<p>"}) {
    EXPECT_THAT(html, Not(HasSubstr(tag)));
  }
  EXPECT_THAT(html, HasSubstr("&lt;/table&gt;&lt;b&gt;"));
}

TEST(Dashboard, ShowsReservationsAndOutcomesAsText) {
  DashboardLook look;
  look.locks.locks = {{.name = "a",
                       .reservations = {{.key = "<i>", .who = "<b>", .note = "<u>"}},
                       .last_run = LastJob{.outcome = {.exit_status = 3, .host = "<s>"}}},
                      {.name = "b",
                       .last = LastHolderStatus{.token = 2, .how = "expired"},
                       .last_run = LastJob{.token = 1, .outcome = {.succeeded = true}}}};
  const std::string html = dashboard_html({.look = &look, .nonce = "n"});
  for (const std::string tag : {"i", "b", "u", "s"}) {
    EXPECT_THAT(html, Not(HasSubstr('<' + tag + '>')));
    EXPECT_THAT(html, HasSubstr("&lt;" + tag + "&gt;"));
  }
  for (const char* cell : {">Reservations <", R"("bad">failed with exit status 3<)",
                           R"("bad">crashed<)", ">no end<", ">never<"}) {
    EXPECT_THAT(html, HasSubstr(cell));
  }
}

TEST(Dashboard, DoesNotCallAMigratingLockFrozen) {
  DashboardLook look;
  look.locks.locks = {{.name = "a", .closed = "on hold: disks"},
                      {.name = "b", .closed = "on hold: moving here, from group g"}};
  const std::string html = dashboard_html({.look = &look, .nonce = "n"});
  EXPECT_THAT(html, HasSubstr(">frozen: disks<"));
  EXPECT_THAT(html, HasSubstr(">on hold: moving here, from group g<"));
}

TEST(Dashboard, LimitsTheRowsOfReservationsAndOutcomes) {
  DashboardLook look;
  look.locks.locks.assign(600, {.name = "a",
                                .reservations = {{.key = "k"}},
                                .last_run = LastJob{.outcome = {.succeeded = true}}});
  look.locks.locks.push_back({.name = "z", .last_run = LastJob{.outcome = {.exit_status = 9}}});
  const std::string html = dashboard_html({.look = &look, .nonce = "n"});
  EXPECT_THAT(html, HasSubstr("Reservations <small>500 of 600;"));
  EXPECT_THAT(html, HasSubstr("Jobs <small>25 of 601;"));
  EXPECT_THAT(html, HasSubstr("failed with exit status 9"));
}

TEST(Dashboard, PutsProblemsFirstAndOmitsEmptySections) {
  DashboardLook look;
  look.locks.locks = {{.name = "a-free"},
                      {.name = "b-reserved", .reservations = {{.key = "k"}}},
                      {.name = "c-held", .holders = {{.token = 1}}},
                      {.name = "d-awaited", .holders = {{.token = 1}}, .waiters = {{.who = "w"}}},
                      {.name = "e-crashed", .holders = {{.token = 1, .lapsed = true}}}};
  look.servers.servers = {{.name = "f-down"}};
  const std::string html = dashboard_html({.look = &look});
  std::size_t previous = 0;
  for (const char* text :
       {"f-down", ">no majority<", ">unavailable<", "e-crashed", ">crashed<", "d-awaited", "c-held",
        "b-reserved", "<details id=\"free-all\">", "a-free"}) {
    ASSERT_THAT(html, HasSubstr(text));
    EXPECT_GT(html.find(text), previous) << text;
    previous = html.find(text);
  }
  for (const std::string id : {"packages", "hosts", "timeline"}) {
    EXPECT_THAT(html, Not(HasSubstr("id=\"" + id)));
  }
}

TEST(Dashboard, APackageThatShouldRunButHasNoHostIsAProblem) {
  DashboardLook look;
  look.packages["web"].control.run = true;
  EXPECT_THAT(dashboard_html({.look = &look}), HasSubstr("no host runs this package"));
  look.packages["web"].control.maintenance = true;
  EXPECT_THAT(dashboard_html({.look = &look}), Not(HasSubstr(">Problems")));
  look.packages["web"].control.maintenance = false;
  look.packages["web"].control.run = false;
  EXPECT_THAT(dashboard_html({.look = &look}), Not(HasSubstr(">Problems")));
}

TEST(Dashboard, TheFilterNeedsEveryWordAndNeverHidesAServerProblem) {
  DashboardLook look;
  look.locks.locks = {{.name = "db/one", .holders = {{.who = "ann@Web1"}}}, {.name = "db/two"}};
  look.servers.problems = {"the disk is full"};
  std::string html = dashboard_html({.look = &look, .filter = " web1  DB/"});
  EXPECT_THAT(html, HasSubstr("db/one"));
  EXPECT_THAT(html, Not(HasSubstr("db/two")));
  html = dashboard_html({.look = &look, .filter = "\"><b>"});
  EXPECT_THAT(html, HasSubstr("value=\"&quot;&gt;&lt;b&gt;\""));
  EXPECT_THAT(html, HasSubstr("Nothing matches the filter."));
  EXPECT_THAT(html, HasSubstr("the disk is full"));
}

TEST(Dashboard, ReadsTheFilterFromAnyQuery) {
  EXPECT_EQ(requested_filter({.query = "x&q=a%2Fb+c&y=1"}), "a/b c");
  EXPECT_EQ(requested_filter({.query = "seq=1"}), "");
  EXPECT_EQ(requested_filter({.query = "q=100%"}), "100%");
  EXPECT_EQ(requested_filter({.query = "q=" + std::string(999, 'a')}).size(), kDashboardFilterMax);
}

TEST(Dashboard, TheJsonHistoryReportsALapsedHolderAsCrashed) {
  DashboardLook look;
  look.locks.locks = {{.name = "a", .holders = {{.token = 1, .lapsed = true}}}};
  look.histories["a"].holds = {{.token = 1, .how = "holding"}};
  EXPECT_THAT(dashboard_json({.look = &look}), HasSubstr("\"crashed\":true"));
}

TEST(Dashboard, DoesNotDrawAReservationAsARun) {
  using std::chrono::hours;
  DashboardLook look;
  look.locks.locks = {{.name = "a", .last_token = 2, .last_run = LastJob{.token = 1}}};
  look.job_holds["a"] = {{.token = 2, .from = hours(1), .how = "released"}};
  const std::string html = dashboard_html({.look = &look});
  EXPECT_THAT(html, HasSubstr("other use, such as reserve"));
  EXPECT_THAT(html, Not(HasSubstr("no outcome")));
}

TEST(Dashboard, ShowsTheScheduleOfALateJobAndHowItFailed) {
  using std::chrono::hours;
  const JobOutcome outcome{.exit_status = 7, .started = DueTime(hours(48)), .host = "web2"};
  DashboardLook look;
  look.at = hours(51);
  look.locks.locks = {{.name = "a", .last_token = 1, .last_run = LastJob{1, outcome}}};
  JobFactsByName facts;
  facts["a"].schedule = {"@daily", "UTC", DueTime(hours(48)), false, hours(2)};
  look.jobs = JobStates(look.locks.locks, facts, look.at);
  const std::string html = dashboard_html({.look = &look});
  EXPECT_THAT(html, HasSubstr("@daily (UTC), grace period 2 h"));
  EXPECT_THAT(html.substr(0, html.find(R"(id="runs")")),
              HasSubstr("due Sat 00:00 UTC, failed on web2 with exit status 7"));
  EXPECT_THAT(html, HasSubstr(": failed on web2 with exit status 7</title>"));
}

TEST(Dashboard, SaysWhenNothingWasSeen) {
  const std::string html = dashboard_html({.nonce = "n"});
  EXPECT_THAT(html, HasSubstr("No data yet."));
  EXPECT_THAT(html, Not(HasSubstr("<form method")));
  EXPECT_THAT(dashboard_json({}), HasSubstr("\"age_ms\":null"));
}

TEST(MetricsWriter, LabelsAreEscaped) {
  EXPECT_EQ(metric_labels({{"a", "x\"y\\z\nw"}, {"b", ""}}), R"({a="x\"y\\z\nw",b=""})");
}

}  // namespace
}  // namespace dexlock::dashboard_test
