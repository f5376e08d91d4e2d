// A relative path leads to one store, whichever directory a login script has changed to.
#include <fstream>

#include "stores/conformance/shell_store_fixture.hpp"

namespace dexlock::testing::shell_locate_test {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class ShellLocate : public ShellStore {
 protected:
  [[nodiscard]] fs::path home() const { return scratch_.path() / "my home"; }

  std::unique_ptr<ShellSession> log_in(const fs::path& cwd, bool looks = false) {
    fs::create_directories(home());
    fs::create_directories(cwd);
    Connecting how = has_network_home_ ? with_tool("stat", "echo nfs") : connecting();
    how.root = "var/.locks/";
    how.cwd = cwd;
    how.home = home();
    how.looks = looks;
    return open(how);
  }

  // Forms a group as version 0.4.0 does in this working directory, and returns the store's ID.
  std::string older_store(const fs::path& cwd) {
    Connecting how = connecting();
    how.root = cwd / "var/.locks";
    const auto store = open(how);
    EXPECT_EQ(store->ask("F gid 1 a"), "= gid 1 a");
    return " inc=" + store->unique();
  }

  bool has_network_home_ = false;
};

INSTANTIATE_TEST_SUITE_P(Shells, ShellLocate, ::testing::ValuesIn(all_shells()),
                         [](const auto& of) { return of.param.name; });

TEST_P(ShellLocate, KeepsTheStoreWhenACdIsAdded) {
  const std::string id = older_store(home());
  EXPECT_FALSE(log_in(home())->needed_locate());
  log_in(home() / "app", true);
  EXPECT_THAT(greeting_, HasSubstr(id));
  EXPECT_TRUE(fs::is_empty(home() / "app"));
  log_in(home() / "app");
  EXPECT_THAT(greeting_, HasSubstr(id));
  older_store(home() / "app");
  EXPECT_THAT(greeting_, HasSubstr(id));
}

TEST_P(ShellLocate, KeepsTheStoreWhenTheCdIsChangedOrRemoved) {
  const fs::path first = scratch_.path() / "far/first";
  const std::string id = older_store(first);
  for (const fs::path& cwd : {first, scratch_.path() / "second", home()}) {
    log_in(cwd);
    EXPECT_THAT(greeting_, HasSubstr(id)) << cwd;
  }
  fs::remove_all(first);
  log_in(home());
  EXPECT_THAT(greeting_, HasSubstr("is a link to a store that is missing"));
}

TEST_P(ShellLocate, CreatesOneStoreInTheHomeDirectory) {
  const auto store = log_in(home() / "app");
  EXPECT_TRUE(fs::is_directory(fs::symlink_status(home() / "var/.locks")));
  EXPECT_EQ(text_of(home() / "app/var/.locks/incarnation"), store->unique() + "\n");
}

TEST_P(ShellLocate, RefusesTwoStores) {
  older_store(home());
  older_store(home() / "app");
  log_in(home() / "app");
  EXPECT_THAT(greeting_, StartsWith("dex-lock 1 error unusable there are two stores"));
}

TEST_P(ShellLocate, KeepsStoresApartThatAreMarkedAsUnrelated) {
  older_store(home());
  const std::string id = older_store(home() / "app");
  std::ofstream(home() / "var/.locks/unrelated").close();
  log_in(home() / "app");
  EXPECT_THAT(greeting_, HasSubstr(id));
}

TEST_P(ShellLocate, IgnoresASecondStoreWithoutAGroup) {
  const std::string id = older_store(home());
  Connecting blank = connecting();
  blank.root = home() / "app/var/.locks";
  open(blank);
  log_in(home() / "app");
  EXPECT_THAT(greeting_, HasSubstr(id));
}

TEST_P(ShellLocate, GivesEachServerItsOwnStoreIfTheyShareAHomeDirectory) {
  has_network_home_ = true;
  const std::string id = older_store(scratch_.path() / "one/disk");
  log_in(scratch_.path() / "one/disk");
  EXPECT_THAT(greeting_, HasSubstr(id));
  log_in(scratch_.path() / "two/disk");
  EXPECT_THAT(greeting_, HasSubstr(" proposed=- "));
  EXPECT_TRUE(fs::is_empty(home()));
}

TEST_P(ShellLocate, ReportsAStoreThatAnEarlierCdSelected) {
  older_store(home() / "src/app");
  log_in(home());
  EXPECT_THAT(greeting_, HasSubstr("put the locks in " + (home() / "src/app/var/.locks").native()));
  EXPECT_FALSE(fs::exists(home() / "var"));
  std::ofstream(home() / "src/app/var/.locks/unrelated").close();
  log_in(home());
  EXPECT_THAT(greeting_, HasSubstr(" proposed=- "));
}

}  // namespace
}  // namespace dexlock::testing::shell_locate_test
