// The steps of prune in the shell program, and processes that are paused across a whole prune.
#include "client/backends/ssh/shell/store_text.hpp"
#include "stores/conformance/shell_store_fixture.hpp"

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

// GNU mv opens a target directory before it renames, so the tools here pause with theirs open.
TEST_P(ShellStorePruningStops, APausedRemovalDoesNotTakeANewLock) {
  const std::string pause = R"(test ! -e "$DIR/armed" || { rm "$DIR/armed"; echo > "$DIR/there"
    read -r x < "$DIR/fifo"; })";
  const std::string mv = "case $* in */.) for last do :; done; cd \"$last\"\n" + pause +
                         "\nexec $REAL \"$1\" \"$2\" .;; esac; exec $REAL \"$@\"";
  for (const std::string paused : {"*/m.k", "*/c.0-w*", "*/k"}) {
    SCOPED_TRACE(paused);
    fs::remove_all(root_);
    const auto store = open_pruner();
    raise(*store);
    const StoppedTool stopped(scratch_.path());
    const std::string script = "case $* in " + paused + ") " + pause + ";; esac; exec $REAL \"$@\"";
    Connecting how = with_tool("mv", mv);
    for (const char* tool : {"rm", "rmdir"}) {
      const std::string path = with_tool(tool, script).path;
      how.path.insert(0, path.substr(0, path.find(':') + 1));
    }
    const auto late = open(how);
    teach(*late);
    std::ofstream(scratch_.path() / "armed") << "";
    late->send("5 " + on('U', "remove k:0.0-w.0") + "\n");
    stopped.wait_until_there();
    EXPECT_EQ(store->ask(on('U', "raise -1-5-9 1-6-9")), "= -1-6-9");
    EXPECT_EQ(store->ask(on('G')), "-1-6-9");
    EXPECT_EQ(store->ask(on('C', "k -1-6-9 w2 0 K v2")), "ok 0.0-w2.0");
    stopped.go();
    EXPECT_EQ(late->answer("5"), "v k");
    EXPECT_EQ(late->answer("5"), "ok");
    EXPECT_EQ(store->ask(on('G')), "= 0.0-w2.0 K v2");
  }
}

TEST_P(ShellStorePruning, WhatAKilledRemovalLeavesCountsAsAbsent) {
  const auto store = open_pruner();
  raise(*store);
  fs::rename(lock() / "p.0.0-w.0", lock() / "x.0.0-w.0");
  fs::create_directory(lock("empty"));
  fs::create_directory(lock("late"));
  std::ofstream(lock("late") / "c.1-late") << "K v end\n";
  store->send("7 K " + where_ + "\n");
  for (const char* line : {"k empty", "k k", "k late", "."}) EXPECT_EQ(store->answer("7"), line);
  ASSERT_EQ(store->ask(on('X', "away")), ".") << "a closed store cannot migrate these locks";
  ASSERT_EQ(store->ask(on('X', "-")), ".");
  for (const std::string key : {"k", "empty", "late"}) {
    EXPECT_EQ(store->ask(on('G', key)), "-1-5-9");
    EXPECT_EQ(store->ask(on('C', key + " -1-5-9 w2 0 K v2")), "ok 0.0-w2.0");
    EXPECT_EQ(names_in(lock(key)), (std::vector<std::string>{"c.0-w2", "p.0.0-w2.0"}));
  }
  fs::remove(lock() / "p.0.0-w2.0");
  EXPECT_THAT(store->ask(on('G')), ::testing::StartsWith("! corrupt no pointer"));
}

// Only a tool can create the marker on the condition that the lock still exists.
TEST_P(ShellStorePruningStops, ALateMarkerFollowsTheLock) {
  for (const bool is_pruned : {false, true}) {
    fs::remove_all(root_);
    const auto store = open_pruner();
    raise(*store);
    const fs::path marker = root_ / where_ / "m.k";
    fs::remove(marker);
    const StoppedTool stopped(scratch_.path());
    const auto late = open(with_tool("ln", StoppedTool::script("/m.k")));
    late->send("5 " + on('D') + "\n");
    ASSERT_NO_FATAL_FAILURE(stopped.wait_until_there());
    if (is_pruned) {
      remove(*store);
    } else {
      fs::rename(lock() / "p.0.0-w.0", lock() / "p.1.0-w.1");
    }
    stopped.go();
    EXPECT_EQ(late->answer("5"), "= 0.0-w.0 K v1");
    EXPECT_EQ(fs::exists(marker), !is_pruned);
  }
}

}  // namespace
}  // namespace dexlock::testing
