// Writes that share their syncs, and the notification of the first waiter.
#include "stores/conformance/shell_store_fixture.hpp"

namespace dexlock::testing::shell_store_batch_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::StartsWith;
using Lines = std::vector<std::string>;

class ShellStoreBatch : public ShellStore {
 protected:
  void create_locks() {
    const auto store = open_active();
    store->ask(on('C', "a - w 0 A v"));
    store->ask(on('C', "b - w 0 B v"));
  }

  // Sends the writes as one batch, and returns their replies in the order of the requests.
  Lines batch(ShellSession& store, const Lines& writes) const {
    for (std::size_t at = 0; at < writes.size(); ++at) {
      store.send(std::to_string(at) + ' ' + on(at + 1 < writes.size() ? 'c' : 'C', writes[at]) +
                 '\n');
    }
    Lines replies(writes.size(), "EOF");
    for (std::size_t count = 0; count < writes.size(); ++count) {
      if (const auto line = store.receive()) replies.at(std::stoul(*line)) = line->substr(2);
    }
    return replies;
  }

  const Lines both_{"a 0.0-w.0 x 0 A new", "b 0.0-w.0 y 0 B new"};
};

INSTANTIATE_TEST_SUITE_P(Shells, ShellStoreBatch, ::testing::ValuesIn(all_shells()),
                         [](const auto& of) { return of.param.name; });

TEST_P(ShellStoreBatch, EachWriteGetsItsOwnOutcome) {
  create_locks();
  const auto store = open();
  EXPECT_THAT(batch(*store, {"a 0.0-w.0 x 0 A first soon", "a 0.0-w.0 y 0 A second", "n - z 0 N v",
                             "b 0.0-w.0 u 0 B v wake", "b 7.7-w.0 v 0 B v", "b 0.0-w.0 W 0 B v"}),
              ElementsAre("ok 1.1-x.0", "= 1.1-x.0 A first", "ok 0.0-z.0", "ok 1.1-u.0",
                          StartsWith("= "), "! bad"));
  EXPECT_EQ(store->ask(on('C', "a 1.1-x.0 t 0 A v")), "ok 2.2-t.0");
  EXPECT_EQ(store->ask("N"), "ok");
  EXPECT_EQ(names_in(lock("a")), (Lines{"c.2-t", "p.2.2-t.0"}));
  EXPECT_EQ(names_in(lock("b")), (Lines{"c.1-u", "p.1.1-u.0"}));
}

TEST_P(ShellStoreBatch, AMalformedWriteStillEndsItsBatch) {
  create_locks();
  EXPECT_THAT(batch(*open(), {both_[0], "b"}), ElementsAre("ok 1.1-x.0", "?"));
}

TEST_P(ShellStoreBatch, WritesThatExpectAnotherLeaveOnlyAFewFiles) {
  create_locks();
  const auto store = open();
  std::string pointer = "0.0-w.0";
  for (int count = 0; count < 6; ++count) {
    pointer = store->ask(on('C', "a " + pointer + " w 0 A v soon")).substr(3);
  }
  EXPECT_EQ(store->ask("N"), "ok");
  EXPECT_EQ(names_in(lock("a")), (Lines{"c.4-w", "c.5-w", "c.6-w", "p.6.6-w.0"}));
}

using ShellStoreBatchDisk = ShellStoreBatch;

INSTANTIATE_TEST_SUITE_P(Shells, ShellStoreBatchDisk, ::testing::ValuesIn(some_shells()),
                         [](const auto& of) { return of.param.name; });

TEST_P(ShellStoreBatchDisk, SyncsAllContentsThenRenamesThenSyncsThenRemoves) {
  create_locks();
  Connecting how = connecting();
  for (const std::string tool : {"mv", "rm", "sync"}) {
    const std::string path =
        with_tool(tool, "echo " + tool + R"( "$#" >> "$DIR/log"; exec $REAL "$@")").path;
    how.path.insert(0, path.substr(0, path.find(':') + 1));
  }
  const auto store = open(how);
  EXPECT_EQ(store->ask("W"), "ok");  // This tests the tools.
  fs::remove(scratch_.path() / "log");
  EXPECT_THAT(batch(*store, both_), ElementsAre("ok 1.1-x.0", "ok 1.1-y.0"));
  EXPECT_EQ(store->ask("N"), "ok");
  EXPECT_EQ(text_of(scratch_.path() / "log"), "sync 4\nmv 3\nmv 3\nsync 2\nrm 4\n");
}

TEST_P(ShellStoreBatchDisk, AcknowledgesNothingIfEitherSyncFails) {
  for (const std::string arguments : {"4*/c.1-x*", "2*/b"}) {
    fs::remove_all(root_);
    create_locks();
    const std::string fails = "case $#$* in " + arguments + ") exit 1;; esac; ";
    const auto store = open(with_tool("sync", fails + R"(exec $REAL "$@")"));
    EXPECT_THAT(batch(*store, both_), ::testing::UnorderedElementsAre("! sync", "EOF"));
    EXPECT_EQ(fs::exists(lock("a") / "p.0.0-w.0"), arguments.contains("c.1"));
  }
}

// The sync may have stopped at the missing file, so the other content is not known to be durable.
TEST_P(ShellStoreBatchDisk, RenamesNothingIfARivalHasRemovedAContent) {
  create_locks();
  const StoppedTool stopped(scratch_.path());
  const auto store = open(with_tool("sync", StoppedTool::script("c.1-x")));
  store->send("1 " + on('c', both_[0]) + "\n2 " + on('C', both_[1]) + "\n");
  stopped.wait_until_there();
  const auto rival = open();
  EXPECT_EQ(rival->ask(on('C', "a 0.0-w.0 r 0 A rival")), "ok 1.1-r.0");
  EXPECT_EQ(rival->ask("N"), "ok");
  stopped.go();
  EXPECT_EQ(store->answer("1"), "= 1.1-r.0 A rival");
  EXPECT_EQ(store->answer("2"), "= 0.0-w.0 B v");
}

TEST_P(ShellStoreBatchDisk, AcknowledgesNothingThatWasSealedMeanwhile) {
  create_locks();
  const StoppedTool stopped(scratch_.path());
  const auto store = open(with_tool(
      "sync", R"(case $#$2 in 2*/b) set -- / "$DIR/.";; esac; )" + StoppedTool::script("/ /")));
  store->send("1 " + on('c', both_[0]) + "\n2 " + on('C', both_[1]) + "\n");
  stopped.wait_until_there();
  fs::rename(root_ / where_, root_ / ("sealed." + where_));
  stopped.go();
  EXPECT_EQ(store->answer("1"), "! sealed");
  EXPECT_EQ(store->answer("2"), "! sealed");
}

using ShellStoreWake = ShellStoreBatch;

INSTANTIATE_TEST_SUITE_P(Shells, ShellStoreWake, ::testing::ValuesIn(all_shells()),
                         [](const auto& of) { return of.param.name; });

TEST_P(ShellStoreWake, OnlyTheFirstWaiterIsWoken) {
  create_locks();
  const auto holder = open();
  const auto waiters = open();
  for (const std::string ticket : {"a c 10:c", "a d 9:d", "a e 9:e"}) {
    EXPECT_EQ(waiters->ask(on('T', ticket)), "ok");
  }
  EXPECT_EQ(holder->ask(on('C', "a 0.0-w.0 x 0 A v wake")), "ok 1.1-x.0");
  EXPECT_EQ(waiters->receive(), "0 \"wake\" d");
  EXPECT_EQ(holder->ask(on('T', "a d - wake")), "ok");
  for (int count = 0; count < 40; ++count) {  // This is more than the limit for unread lines.
    EXPECT_EQ(waiters->receive(), "0 \"wake\" e");
    EXPECT_EQ(holder->ask(on('T', "a d - wake")), "ok");
  }
}

TEST_P(ShellStoreWake, NothingOutlivesAKilledShell) {
  create_locks();
  const auto waiter = open();
  EXPECT_EQ(waiter->ask(on('T', "a c 1:c")), "ok");
  waiter->kill_shell_alone();
  EXPECT_EQ(waiter->receive(), std::nullopt);
  EXPECT_THAT(names_in(root_ / "tmp"), IsEmpty());
  EXPECT_EQ(open()->ask(on('C', "a 0.0-w.0 x 0 A v wake")), "ok 1.1-x.0");
}

TEST_P(ShellStoreWake, AStoppedOrDeadWaiterBlocksNobody) {
  create_locks();
  const auto holder = open();
  const auto waiter = open();
  EXPECT_EQ(waiter->ask(on('T', "a c 1:c")), "ok");
  const fs::path fifo = root_ / "tmp" / names_in(root_ / "tmp").at(0);
  waiter->kill(SIGSTOP);
  for (int count = 0; count < 40; ++count) EXPECT_EQ(holder->ask(on('T', "a d - wake")), "ok");
  EXPECT_THAT(text_of(fifo.native() + ".n"), StartsWith("30\n"));
  waiter->kill(SIGKILL);
  waiter->wait();
  fs::remove(fifo.native() + ".n");
  EXPECT_EQ(holder->ask(on('T', "a d - wake")), "ok");
  EXPECT_EQ(holder->ask("N"), "ok");
  EXPECT_EQ(open()->ask("N"), "ok");
  EXPECT_THAT(names_in(root_ / "tmp"), IsEmpty());
}

TEST_P(ShellStoreBatchDisk, AFifoThatCannotBeOpenedDoesNotEndTheConnection) {
  create_locks();
  const auto waiter = open(with_tool("mkfifo", R"(mkdir "$1")"));
  EXPECT_EQ(waiter->ask(on('T', "a c 1:c")), "ok");
  EXPECT_THAT(names_in(root_ / "tmp"), IsEmpty());
}

TEST_P(ShellStoreWake, ARemovedFifoIsReplaced) {
  create_locks();
  const auto waiter = open();
  EXPECT_EQ(waiter->ask(on('T', "a c 1:c")), "ok");
  fs::remove(root_ / "tmp" / names_in(root_ / "tmp").at(0));
  EXPECT_EQ(waiter->ask(on('T', "a c 1:c")), "ok");
  EXPECT_EQ(open()->ask(on('T', "a d - wake")), "ok");
  EXPECT_EQ(waiter->receive(), "0 \"wake\" c");
}

TEST_P(ShellStoreWake, TicketsWorkWithoutAFifo) {
  create_locks();
  const auto store = open(with_tool("mkfifo", "exit 1"));
  EXPECT_EQ(store->ask(on('T', "a c 1:c")), "ok");
  std::ofstream(lock("b") / "t.old") << "1:old\n";  // Version 0.8.0 writes only this line.
  for (const std::string& write : both_)
    EXPECT_THAT(store->ask(on('C', write + " wake")), StartsWith("ok "));
  EXPECT_EQ(store->ask(on('L', "a")), "= c:1:c");
}

}  // namespace
}  // namespace dexlock::testing::shell_store_batch_test
