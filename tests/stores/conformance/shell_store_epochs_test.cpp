// The shell store from one epoch of its group to the next: it leaves the old one for good, and
// votes in the new one with all that was loaded, or not at all.
#include <random>
#include <set>
#include <thread>

#include "stores/conformance/shell_store_fixture.hpp"

namespace dexlock::testing::shell_store_epochs_test {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class ShellStoreEpochs : public ShellStore {
 protected:
  // A store that has voted on two locks in epoch 1.
  std::unique_ptr<ShellSession> open_used() {
    auto store = open_active();
    incarnation_ = text_of(root_ / "incarnation").substr(0, 24);
    EXPECT_EQ(store->ask(on('C', "a - w 0 A v1")), "ok 0.0-w.0");
    EXPECT_EQ(store->ask(on('C', "b%2f - w 0 B/ v2")), "ok 0.0-w.0");
    return store;
  }

  [[nodiscard]] std::string members() const { return incarnation_ + ",x"; }
  [[nodiscard]] std::string entry(int epoch) const {
    return "gid " + std::to_string(epoch) + " " + members() + " ann@one,two three,one";
  }
  [[nodiscard]] std::string place(int epoch) const {
    return "gid." + incarnation_ + ".e" + std::to_string(epoch);
  }
  static std::string load(int epoch, const std::string& text, const std::string& all = "all") {
    return "O gid " + std::to_string(epoch) + " " + std::to_string(text.size() + 1) + " " + all +
           "\n" + text;
  }
  static std::vector<std::string> all_of(ShellSession& store, const std::string& request) {
    store.send("77 " + request + "\n");
    std::vector<std::string> lines;
    do {
      lines.push_back(store.answer("77"));
    } while (lines.back().starts_with("v ") || lines.back().starts_with("k "));
    return lines;
  }

  std::string incarnation_;
};

INSTANTIATE_TEST_SUITE_P(Shells, ShellStoreEpochs, ::testing::ValuesIn(all_shells()),
                         [](const auto& of) { return of.param.name; });

class ShellStoreEpochStops : public ShellStoreEpochs {};

INSTANTIATE_TEST_SUITE_P(Shells, ShellStoreEpochStops, ::testing::ValuesIn(some_shells()),
                         [](const auto& of) { return of.param.name; });

TEST_P(ShellStoreEpochs, LeavesOneAndBeginsTheNext) {
  const auto before = open_used();
  Connecting plain = connecting();
  plain.taught = false;
  const auto store = open(plain);
  EXPECT_EQ(store->ask("E " + entry(2)), "! bad") << "it knows this from a lesson only";
  ASSERT_EQ(store->ask(group_lesson()), "ok");

  EXPECT_EQ(store->ask("R gid 1"), "! gone") << "it was not sealed yet";
  EXPECT_EQ(store->ask("E " + entry(2)), "= " + entry(2));
  EXPECT_EQ(store->ask("E " + entry(2)), "= " + entry(2));
  EXPECT_EQ(text_of(root_ / "format"), "dex-lock files 2\n");
  for (const std::string& request :
       {on('G', "a"), on('D', "a"), on('C', "a 0.0-w.0 w2 0 A v"), on('H', "a 0.0-w.0 1"),
        on('C', "new - w 0 N v"), "K " + where_, std::string("A gid 1")}) {
    EXPECT_THAT(before->ask(request), ::testing::AnyOf("! sealed", "! bad")) << request;
  }
  open();
  EXPECT_THAT(greeting_, HasSubstr(" proposed=gid:2:" + members() +
                                   " active=- at=ann@one,two before=three,one sealed=1 dir="));
  EXPECT_EQ(all_of(*store, "R gid 1"),
            (std::vector<std::string>{"k a 0-w", "k b%2f 0-w", "v A v1 end", "v B/ v2 end", "v -",
                                      ". 2"}));

  EXPECT_EQ(store->ask("B gid 2"), "! unloaded");
  EXPECT_EQ(store->ask(load(2, "a,b%2f A v3 B/ v4", "more")), "ok");
  EXPECT_EQ(store->ask("B gid 2"), "! unloaded") << "that was not all";
  EXPECT_EQ(store->ask("G " + place(2) + " a"), "! gone");
  EXPECT_EQ(store->ask(load(2, "c C v5")), "ok");
  EXPECT_EQ(store->ask("B gid 2"), "ok " + place(2));
  EXPECT_EQ(before->ask("B gid 2"), "ok " + place(2)) << "others find it done";
  EXPECT_EQ(before->ask(load(2, "a A other")), "ok") << "and change nothing";
  EXPECT_EQ(before->ask("A gid 2"), "ok " + place(2));
  EXPECT_EQ(all_of(*store, "K " + place(2)),
            (std::vector<std::string>{"k a", "k b%2f", "k c", "."}));
  EXPECT_EQ(store->ask("D " + place(2) + " b%2f"), "= 0.0-loaded.0 B/ v4");
  EXPECT_EQ(store->ask("H " + place(2) + " a 0.0-loaded.0 5_0"), "ok 1.0-loaded.5_0");
  ASSERT_EQ(store->ask(create_lesson()), "ok");
  EXPECT_EQ(store->ask("C " + place(2) + " c 0.0-loaded.0 w 0 C v6"), "ok 1.1-w.0");
  open();
  EXPECT_THAT(greeting_, HasSubstr(" active=" + place(2) + " at="));
  EXPECT_EQ(names_in(root_ / "tmp"), std::vector<std::string>{});
  EXPECT_EQ(names_in(root_ / "proposed"), (std::vector<std::string>{"e2", "members"}));
}

// A voter that knows nothing would let two hold a lock.
TEST_P(ShellStoreEpochStops, AnInterruptedSealDoesNotOfferAnOlderEpoch) {
  const auto store = open_used();
  store->ask("E " + entry(2));
  store->ask(load(2, "a A v3"));
  store->ask("B gid 2");
  store->ask("E " + entry(3));
  fs::rename(root_ / ("sealed." + place(2)), root_ / place(2));
  EXPECT_EQ(open()->ask("E " + entry(3)), "= " + entry(3));
  EXPECT_THAT(greeting_, ::testing::Not(HasSubstr(" sealed=")));
  open();
  EXPECT_THAT(greeting_, HasSubstr(" sealed=2 "));
}

TEST_P(ShellStoreEpochs, NeverVotesBlankInALaterEpoch) {
  const auto store = open();
  incarnation_ = store->unique();
  EXPECT_EQ(store->ask("F gid 2 " + members()), "! bad");
  EXPECT_EQ(store->ask("F gid 1 " + members()), "= gid 1 " + members());
  EXPECT_EQ(store->ask("B gid 1"), "! bad");
  EXPECT_EQ(store->ask(load(1, "")), "! bad");
  EXPECT_EQ(store->ask("E " + entry(2)), "= " + entry(2));
  fs::create_directory(root_ / "proposed" / "ready");  // as if a crash had brought it back
  EXPECT_THAT(store->ask("A gid 2"), StartsWith("! "));
  EXPECT_EQ(store->ask("A gid 1"), "! bad");
  EXPECT_EQ(store->ask("B gid 2"), "! unloaded");
  EXPECT_EQ(open()->ask("B gid 2"), "! unloaded");
  EXPECT_THAT(greeting_, HasSubstr(" active=- at="));
  EXPECT_EQ(store->ask("G " + place(2) + " a"), "! gone");
  EXPECT_EQ(store->ask(load(2, "")), "ok") << "where there was no lock there is none now";
  EXPECT_EQ(store->ask("B gid 2"), "ok " + place(2));
  EXPECT_EQ(store->ask("G " + place(2) + " a"), "-");
}

TEST_P(ShellStoreEpochs, TellsWhatStandsWhereItCannotEnter) {
  const auto store = open_used();
  EXPECT_EQ(store->ask("E other 2 " + members() + " a,b c"), "= gid 1 a,b,c");
  EXPECT_EQ(store->ask(on('G', "a")), "= 0.0-w.0 A v1");
  EXPECT_EQ(text_of(root_ / "format"), "dex-lock files 1\n");
  EXPECT_EQ(store->ask("E " + entry(4)), "= " + entry(4));
  EXPECT_EQ(store->ask("E " + entry(3)), "= " + entry(4));
  EXPECT_EQ(store->ask("E gid 4 y a b"), "= " + entry(4));
  EXPECT_EQ(store->ask("F gid 1 a,b,c"), "= " + entry(4));
  for (const std::string request :
       {"E gid 1 a a a", "E gid 5 a a", "E gid 05 a a a", "E g/d 5 a a a", "E gid 5 a;b a a",
        "E gid 5 a a\\b a", "R gid x", "B gid"}) {
    EXPECT_THAT(store->ask(request), ::testing::AnyOf("! bad", "?")) << request;
  }
  EXPECT_EQ(store->ask(load(4, "../x,b A v B v")), "! bad");
  EXPECT_EQ(store->ask("B gid 4"), "! unloaded") << "a part is missing";
  EXPECT_EQ(store->ask("N"), "ok");
}

TEST_P(ShellStoreEpochs, OfTwoSuccessorsOneStandsOnBothConnections) {
  open_used();
  std::vector<std::unique_ptr<ShellSession>> sessions;
  for (int i = 0; i < 3; ++i) sessions.push_back(open());
  for (std::size_t i = 0; i < sessions.size(); ++i) {
    sessions[i]->send("1 E gid 2 m" + std::to_string(i) + " a b\n");
  }
  std::set<std::string> answers;
  for (const auto& session : sessions) answers.insert(session->answer("1"));
  ASSERT_EQ(answers.size(), 1U) << ::testing::PrintToString(answers);
  EXPECT_THAT(*answers.begin(), StartsWith("= gid 2 m"));
  const std::string stands = answers.begin()->substr(2);
  EXPECT_EQ(sessions[0]->ask("E " + stands), "= " + stands);
  EXPECT_TRUE(fs::exists(root_ / ("sealed." + where_)));
  EXPECT_FALSE(fs::exists(root_ / where_));
  EXPECT_EQ(names_in(root_ / "tmp"), std::vector<std::string>{});
}

TEST_P(ShellStoreEpochs, ADamagedLockIsNotTakenForAnAbsentOne) {
  const auto store = open_used();
  store->ask("E " + entry(2));
  const fs::path sealed = root_ / ("sealed." + where_);
  const auto lines = [&] { return all_of(*store, "R gid 1"); };
  const std::vector<std::string> without_a{"k a -", "k b%2f 0-w", "v B/ v2 end", "v -", ". 2"};
  fs::rename(sealed / "a" / "p.0.0-w.0", sealed / "a" / "gone");
  EXPECT_EQ(lines(), without_a);
  fs::remove_all(sealed / "a");
  EXPECT_THAT(lines(), ::testing::UnorderedElementsAreArray(without_a))
      << "the mark m.a tells that it was there";
  fs::remove(sealed / "m.a");
  EXPECT_EQ(lines().back(), ". 1");
  fs::remove(sealed / "b%2f" / "c.0-w");
  EXPECT_EQ(lines(), (std::vector<std::string>{"k b%2f 0-w", "v -", ". 1"}));
}

TEST_P(ShellStoreEpochs, IsBusyWhileAnotherConnectionLoadsIt) {
  const auto loader = open_used();
  loader->ask("E " + entry(2));
  const auto other = open();
  EXPECT_EQ(other->ask("R gid 2"), "! gone");
  // Each batch extends the period, so the result does not depend on how fast this test runs.
  for (int batch = 0; batch < 40; ++batch) ASSERT_EQ(loader->ask(load(2, "", "more")), "ok");
  EXPECT_EQ(other->ask("R gid 2"), "! busy");
  EXPECT_EQ(loader->ask("R gid 2"), "! gone") << "a client does not wait for itself";
  ASSERT_EQ(loader->ask(load(2, "a A v")), "ok");
  ASSERT_EQ(loader->ask("B gid 2"), "ok " + place(2));
  EXPECT_EQ(other->ask("R gid 2"), "! gone");
}

// What an earlier epoch was loaded with cannot come back as its directory when that is sealed.
TEST_P(ShellStoreEpochStops, AStoppedBeginnerComesToNothing) {
  open_used();
  const StoppedTool stopped(scratch_.path());
  const auto slow = open(with_tool("mv", StoppedTool::script(place(2))));
  ASSERT_EQ(slow->ask("E " + entry(2)), "= " + entry(2));
  ASSERT_EQ(slow->ask(load(2, "a A slow")), "ok");
  slow->send("1 B gid 2\n");
  stopped.wait_until_there();
  const auto store = open();
  ASSERT_EQ(store->ask(load(2, "a A v3")), "ok");
  ASSERT_EQ(store->ask("B gid 2"), "ok " + place(2));
  ASSERT_EQ(store->ask("E " + entry(3)), "= " + entry(3));
  stopped.go();
  EXPECT_EQ(slow->answer("1"), "! sealed");
  EXPECT_FALSE(fs::exists(root_ / place(2)));
  EXPECT_EQ(all_of(*store, "R gid 2"),
            (std::vector<std::string>{"k a 0-loaded", "v A v3 end", "v -", ". 1"}));
  EXPECT_EQ(names_in(root_ / "proposed"), (std::vector<std::string>{"e2", "e3", "members"}));
}

// Whoever comes next completes it, or begins again.
TEST_P(ShellStoreEpochStops, AnyoneCompletesWhatWasKilled) {
  std::minstd_rand random(1);
  for (int round = 0; round < 12; ++round) {
    fs::remove_all(root_);
    open_used();
    const auto dying = open();
    dying->send("1 E " + entry(2) + "\n2 " + load(2, "a,b%2f A v3 B/ v4") + "\n3 B gid 2\n");
    if (round % 4 != 0) dying->answer("1");
    if (round % 4 == 3) dying->answer("2");
    std::this_thread::sleep_for(std::chrono::microseconds(random() % 12000));
    round % 2 == 0 ? dying->kill(SIGKILL) : dying->kill_shell_alone();

    const auto next = open();
    EXPECT_THAT(greeting_, StartsWith("dex-lock 1 files inc=" + incarnation_));
    ASSERT_EQ(next->ask("E " + entry(2)), "= " + entry(2));
    EXPECT_EQ(all_of(*next, "R gid 1"),
              (std::vector<std::string>{"k a 0-w", "k b%2f 0-w", "v A v1 end", "v B/ v2 end", "v -",
                                        ". 2"}));
    ASSERT_EQ(next->ask(load(2, "a,b%2f A v3 B/ v4")), "ok");
    ASSERT_EQ(next->ask("B gid 2"), "ok " + place(2));
    EXPECT_EQ(next->ask("D " + place(2) + " a"), "= 0.0-loaded.0 A v3");
    EXPECT_EQ(next->ask("D " + place(2) + " b%2f"), "= 0.0-loaded.0 B/ v4");
    EXPECT_EQ(text_of(root_ / "format"), "dex-lock files 2\n");
  }
}

TEST_P(ShellStoreEpochStops, AFullDiskLeavesTheOldEpochOrHasTheNewOne) {
  const SmallDisk disk(root_);
  if (!disk.mounted()) GTEST_SKIP() << "only root can mount a small disk";
  const auto store = open_used();
  const auto fill = [&] {
    std::ofstream ballast(root_ / "ballast");
    while (ballast << std::string(512, 'x') << std::flush) {
    }
  };
  fill();
  EXPECT_THAT(store->ask("E " + entry(2)), StartsWith("! write "));
  EXPECT_EQ(store->ask(on('D', "a")), "= 0.0-w.0 A v1");
  fs::remove(root_ / "ballast");
  ASSERT_EQ(store->ask("E " + entry(2)), "= " + entry(2));
  fill();
  EXPECT_THAT(store->ask(load(2, "a,b A v B v")), StartsWith("! write "));
  EXPECT_EQ(store->ask("B gid 2"), "! unloaded");
  fs::remove(root_ / "ballast");
  EXPECT_THAT(store->ask(load(2, "b B v")), StartsWith("! write ")) << "a part is missing";
  EXPECT_EQ(store->ask("B gid 2"), "! unloaded");
  ASSERT_EQ(store->ask("E " + entry(2)), "= " + entry(2));
  ASSERT_EQ(store->ask(load(2, "a,b A v B v")), "ok");
  EXPECT_EQ(store->ask("B gid 2"), "ok " + place(2));
}

}  // namespace
}  // namespace dexlock::testing::shell_store_epochs_test
