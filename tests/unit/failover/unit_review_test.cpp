#include "failover/unit_review.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "failover/package_settings.hpp"
#include "failover/unit_facts.hpp"

namespace dexlock::unit_review_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// `units` has the properties of each unit, as `systemctl show` prints them.
PackageSettings reviewed_package(const std::string& file,
                                 const std::map<std::string, std::string>& units) {
  PackageSettings settings = parse_package_settings("web", file, "").value();
  UnitFacts facts;
  for (settings.units = review_units(settings.resources, facts); !facts.is_complete();
       settings.units = review_units(settings.resources, facts)) {
    const auto words = facts.command();
    std::string output;
    for (auto name = std::ranges::find(words, "--") + 1; name != words.end(); ++name) {
      output +=
          (output.empty() ? "Id=" : "\nId=") + *name + "\nLoadState=loaded\n" + units.at(*name);
    }
    EXPECT_TRUE(facts.add(output));
  }
  return settings;
}

std::vector<std::string> stopped_units(const PackageSettings& settings) {
  std::vector<std::string> units;
  for (const PackageStep& step : steps_of(settings, Verb::stop)) {
    units.push_back(step.words.back());
  }
  return units;
}

constexpr const char* kWrapperProperties =
    "Type=oneshot\nExecStart={ path=/bin/true ; argv[]=/bin/true }\n";

TEST(UnitReview, StopsTriggersFirstAndPartsBeforeTheNextResource) {
  const auto settings = reviewed_package(
      "unit = web.socket\nunit = srv.mount\nunit = web.service\n",
      {{"srv.mount", ""},
       {"web.socket", "Triggers=web.service\n"},
       {"web.service", "TriggeredBy=web.socket\nConsistsOf=\"a\\\\x2db.service\"\n"},
       {"a\\x2db.service", "BoundBy=deep.service\n"},
       {"deep.service", ""}});
  EXPECT_THAT(stopped_units(settings), ElementsAre("web.socket", "web.service", "a\\x2db.service",
                                                   "deep.service", "srv.mount"));
  EXPECT_THAT(settings.units.hazards, IsEmpty());
}

TEST(UnitReview, StopsATimerThatWouldStartThePackageAgain) {
  const auto settings = reviewed_package(
      "unit = db.service\n",
      {{"db.service", "ActiveState=active\nWants=dump.timer\nWantedBy=dump.service\n"},
       {"dump.service", "TriggeredBy=dump.timer\n"},
       {"dump.timer", "ActiveState=active\nUnitFileState=enabled\nWantedBy=db.service\n"}});
  EXPECT_THAT(stopped_units(settings), ElementsAre("dump.timer", "db.service"));
  EXPECT_THAT(settings.units.hazards, IsEmpty());
}

TEST(UnitReview, NamesTheServiceBehindAWrapper) {
  const auto settings = reviewed_package(
      "unit = db.service\n", {{"db.service", std::string(kWrapperProperties) +
                                                 "Wants=db@1.service\nConsistsOf=db@1.service\n"},
                              {"db@1.service", "WantedBy=db.service\n"}});
  EXPECT_THAT(settings.units.problems, ElementsAre(HasSubstr("'unit = db@1.service'")));
  EXPECT_THAT(settings.units.hazards, IsEmpty());
}

TEST(UnitReview, RefusesAnInstanceWhoseWrapperIsEnabled) {
  const auto settings =
      reviewed_package("unit = db@1.service\n",
                       {{"db@1.service", "UnitFileState=enabled-runtime\nWantedBy=db.service\n"},
                        {"db.service", "UnitFileState=enabled\nWantedBy=multi-user.target\n"},
                        {"multi-user.target", "ActiveState=active\n"}});
  EXPECT_THAT(settings.units.hazards, ElementsAre(HasSubstr("disable --now db.service")));
}

TEST(UnitReview, RefusesATargetThatLeavesAServiceRunning) {
  const auto settings = reviewed_package(
      "unit = app.target\n",
      {{"app.target", "Wants=web.service network-online.target\n"},
       {"web.service", ""},
       {"network-online.target", "FragmentPath=/lib/systemd/system/x\nWants=other.service\n"}});
  EXPECT_THAT(settings.units.hazards, ElementsAre(HasSubstr("add 'unit = web.service' to")));
}

TEST(UnitReview, LeavesASharedDependencyAlone) {
  const auto settings = reviewed_package(
      "unit = app.service\n",
      {{"app.service",
        "Type=oneshot\nExecStart={ path=/usr/bin/docker ; }\nRequires=docker.service\n"}});
  EXPECT_THAT(stopped_units(settings), ElementsAre("app.service"));
  EXPECT_THAT(settings.units.hazards, IsEmpty());
}

TEST(UnitReview, RefusesASocketThatStartsAServiceForEachConnection) {
  const auto settings = reviewed_package("unit = web.socket\n", {{"web.socket", "Accept=yes\n"}});
  EXPECT_THAT(settings.units.hazards, ElementsAre(HasSubstr("Accept=yes")));
}

TEST(UnitReview, RefusesATemplate) {
  const auto settings = parse_package_settings("web", "unit = db@.service\n", "");
  ASSERT_FALSE(settings);
  EXPECT_THAT(settings.error().text, HasSubstr("db@main.service"));
}

}  // namespace
}  // namespace dexlock::unit_review_test
