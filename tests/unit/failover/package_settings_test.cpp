#include "failover/package_settings.hpp"

#include <gtest/gtest.h>

#include "failover/rules/is_host.hpp"

namespace dexlock::package_settings_test {
namespace {

PackageSettings parsed(std::string_view text) {
  const auto settings = parse_package_settings("web", text, "/srv/web");
  EXPECT_TRUE(settings) << settings.error().text;
  return settings.value_or(PackageSettings{});
}

TEST(PackageSettings, MayHaveCommentsBehindValues) {
  EXPECT_EQ(parsed("pace = 2 # seconds\nprefer = a\tb # the best first"),
            parsed("pace = 2\nprefer = a b\n"));
}

TEST(PackageSettings, AHashWithinAValueIsNoComment) {
  const PackageSettings settings = parsed(
      "agent = ocf:x:y options=\"-a #1\" path=/a#b # the first\n"
      "on_event = echo \"$1 #2\" # said to the shell\n");
  EXPECT_EQ(settings.resources.front().values.at("options"), "-a #1");
  EXPECT_EQ(settings.resources.front().values.at("path"), "/a#b");
  EXPECT_EQ(settings.on_event, "echo \"$1 #2\" # said to the shell");
}

TEST(PackageSettings, OtherTimesDoNotMakeOtherResources) {
  const PackageSettings before = parsed("agent = ocf:x:y ip=1");
  EXPECT_TRUE(
      has_same_resources(before, parsed("agent = ocf:x:y ip=1\nstop_timeout = 9\npace = 1")));
  EXPECT_FALSE(has_same_resources(before, parsed("agent = ocf:x:y ip=2")));
  EXPECT_FALSE(has_same_resources(before, parsed("agent = ocf:x:y ip=1\nunit = a.service")));
}

TEST(IsHost, WithoutCaseAndWithOrWithoutTheDomain) {
  EXPECT_TRUE(is_host("HostB", "hostb"));
  EXPECT_TRUE(is_host("hosta.example.com", "HOSTA"));
  EXPECT_TRUE(is_host("hosta", "hosta.example.com"));
  EXPECT_FALSE(is_host("hosta.example.com", "hosta.example.org"));
  EXPECT_FALSE(is_host("hosta", "hostab"));
}

TEST(PackageSettings, AgentsOfOneTypeHaveNamesOfTheirOwnAndTheFirstKeepsThatOfEarlierVersions) {
  const PackageSettings settings = parsed("agent = ocf:x:ip\nagent = ocf:x:ip\nagent = ocf:x:fs\n");
  std::vector<std::string> names;
  for (const PackageStep& step : steps_of(settings, Verb::start)) {
    for (const std::string& setting : step.settings) {
      if (setting.starts_with("OCF_RESOURCE_INSTANCE=")) {
        names.push_back(setting.substr(setting.find('=') + 1));
      }
    }
  }
  EXPECT_EQ(names, (std::vector<std::string>{"web-ip", "web-ip-2", "web-fs"}));
}

}  // namespace
}  // namespace dexlock::package_settings_test
