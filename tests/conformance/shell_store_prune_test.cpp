// The steps of prune in the shell program, and processes that are paused across a whole prune.
#include "conformance/shell_store_fixture.hpp"
#include "shell/store_text.hpp"

namespace dexlock::testing {
namespace {

class ShellStorePruning : public ShellStore {
 protected:
  // Returns a session of a store that has the lock k.
  std::unique_ptr<ShellSession> open_pruner() {
    auto store = open_active();
    EXPECT_EQ(store->ask(on('C', "k - w 0 K v1")), "ok 0.0-w.0");
    teach(*store);
    return store;
  }

  static void teach(ShellSession& store) {
    EXPECT_EQ(store.ask(group_lesson()), "ok");
    EXPECT_EQ(store.ask(prune_lesson()), "ok");
  }

  void raise(ShellSession& store) { EXPECT_EQ(store.ask(on('U', "raise - 1-5-9")), "= -1-5-9"); }

  void remove(ShellSession& store, const std::string& pointer = "0.0-w.0") {
    store.send("77 " + on('U', "remove k:" + pointer) + "\n");
    EXPECT_EQ(store.answer("77"), "v k");
    EXPECT_EQ(store.answer("77"), "ok");
  }
};

INSTANTIATE_TEST_SUITE_P(Shells, ShellStorePruning, ::testing::ValuesIn(all_shells()),
                         [](const auto& of) { return of.param.name; });

class ShellStorePruningStops : public ShellStorePruning {};

INSTANTIATE_TEST_SUITE_P(Shells, ShellStorePruningStops, ::testing::Values(all_shells().front()),
                         [](const auto& of) { return of.param.name; });

TEST_P(ShellStorePruning, RemovesALockAndCreatesItOnlyUnderTheFloor) {
  const auto store = open_pruner();
  EXPECT_EQ(store->ask("V " + where_), "= -");
  store->send("77 " + on('U', "idle k,none") + "\n");
  EXPECT_EQ(store->answer("77"), "v - ./none");
  EXPECT_THAT(store->answer("77"), ::testing::MatchesRegex("v [0-9]+ ./k"));
  EXPECT_THAT(store->answer("77"), ::testing::MatchesRegex("= [0-9]+"));
  raise(*store);
  EXPECT_EQ(text_of(root_ / "format"), "dex-lock files 3\n");
  EXPECT_EQ(store->ask(on('U', "raise - 1-1-1")), "= -1-5-9") << "the floor had changed";
  EXPECT_EQ(store->ask(on('U', "remove k:7.0-w.0")), "ok");
  EXPECT_TRUE(fs::exists(lock()));
  remove(*store);
  EXPECT_TRUE(fs::is_empty(root_ / where_));
  EXPECT_EQ(store->ask(on('C', "k 0.0-w.0 w2 0 K v2")), "-1-5-9");
  EXPECT_EQ(store->ask(on('C', "k - w2 0 K v2")), "-1-5-9");
  EXPECT_EQ(store->ask(on('X', "away")), ".");
  EXPECT_EQ(store->ask(on('C', "k -1-5-9 w2 0 K v2")), "! closed away");
  EXPECT_EQ(store->ask(on('U', "raise -1-5-9 1-6-9")), "! closed away");
  EXPECT_EQ(store->ask(on('X', "-")), ".");
  EXPECT_EQ(open()->ask(on('C', "k -1-5-9 w2 0 K v2")), "ok 0.0-w2.0");
  EXPECT_EQ(store->ask("W"), "ok");
}

TEST_P(ShellStorePruningStops, ALostFloorIsDamage) {
  const auto store = open_pruner();
  raise(*store);
  fs::remove_all(root_ / "floor");
  EXPECT_THAT(store->ask(on('G', "none")), ::testing::StartsWith("! corrupt"));
}

TEST_P(ShellStorePruningStops, APausedCreationDoesNotBringALockBack) {
  const auto store = open_pruner();
  const StoppedTool stopped(scratch_.path());
  const auto late = open(with_tool("mv", StoppedTool::script("/tmp/")));
  late->send("5 " + on('C', "new - late 0 N stale") + "\n");
  stopped.wait_until_there();
  raise(*store);
  stopped.go();
  EXPECT_EQ(late->answer("5"), "-1-5-9");
}

TEST_P(ShellStorePruningStops, APausedRemovalDoesNotTakeANewLock) {
  const auto store = open_pruner();
  raise(*store);
  const StoppedTool stopped(scratch_.path());
  const auto late = open(with_tool("mv", StoppedTool::script("/gone.s")));
  teach(*late);
  late->send("5 " + on('U', "remove k:0.0-w.0") + "\n");
  stopped.wait_until_there();
  EXPECT_EQ(store->ask(on('G')), "-1-5-9");
  EXPECT_EQ(store->ask(on('C', "k -1-5-9 w2 0 K v2")), "ok 0.0-w2.0");
  stopped.go();
  EXPECT_EQ(late->answer("5"), "v k");
  EXPECT_EQ(late->answer("5"), "ok");
  EXPECT_EQ(store->ask(on('G')), "= 0.0-w2.0 K v2");
}

}  // namespace
}  // namespace dexlock::testing
