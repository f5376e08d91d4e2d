// The shell store on servers whose tools are different, missing or unsafe.
#include "stores/conformance/shell_store_fixture.hpp"

namespace dexlock::testing::shell_store_tools_test {
namespace {

using ::testing::HasSubstr;
using ::testing::MatchesRegex;
using ::testing::StartsWith;

constexpr const char* kCopyingMv = R"($REAL "$@" || /bin/cp -R "$2" "$3")";

// The server has only the programs in one directory.
class ShellStoreTools : public ShellStore {
 protected:
  void SetUp() override {
    ShellStore::SetUp();
    path_ = (scratch_.path() / "bin").native();
    fs::create_directory(path_);
    for (const auto& name : words_of("mv mkdir rm ln dd printf echo test true false kill sync sed "
                                     "rmdir stat date df ls uname")) {
      install(name);
    }
  }

  [[nodiscard]] fs::path tool(const std::string& name) const { return fs::path(path_) / name; }

  void install(const std::string& name) {
    fs::remove(tool(name));
    fs::create_symlink(found(shell_.busybox ? "busybox" : name), tool(name));
  }

  void replace(const std::string& name, const std::string& script) {
    with_tool(name, script);
    fs::rename(scratch_.path() / ("with-" + name) / name, tool(name));
  }

  void sync_only_by(const std::string& method) {
    if (method == "file") return;
    replace("sync", "exit 0");  // A real plain sync would wait for the files of all other tests.
    if (method == "dd") return;
    replace("dd", R"(case $* in *fsync*) exit 1;; esac; exec $REAL "$@")");
    if (method == "fsync") {
      replace("fsync", R"(test $# != 0 && printf '%s\n' "$@" >> "$DIR/synced" && exec )" +
                           found("sync") + R"( "$@")");
    } else if (method == "perl" || method == "python") {
      const std::string program = method == "perl" ? "perl" : "python3";
      fs::create_symlink("/usr/bin/" + program, tool(program));
    } else if (method == "none") {
      fs::remove(tool("sync"));
    }
  }

  // Returns all lines of the reply, separated by commas.
  static std::string lines(ShellSession& store, const std::string& request) {
    store.send("77 " + request + "\n");
    for (std::string all;; all += ',') {
      const std::string line = store.answer("77");
      all += line;
      if (!line.starts_with("k ") && !line.starts_with("v ")) return all;
    }
  }

  static void enter(ShellSession& store, int epoch) {
    const std::string group = "gid " + std::to_string(epoch) + " a one two";
    EXPECT_EQ(store.ask("E " + group), "= " + group);
  }

  void begin(ShellSession& store, int epoch, const std::string& locks) {
    const std::string number = std::to_string(epoch);
    where_.back() = number.back();
    EXPECT_EQ(
        store.ask("O gid " + number + " " + std::to_string(locks.size() + 1) + " all\n" + locks),
        "ok");
    EXPECT_EQ(store.ask("B gid " + number), "ok " + where_);
  }

  void run_every_operation(const std::string& method) {
    sync_only_by(method);
    Connecting how = connecting();
    how.unsynced = method == "none";
    how.taught = false;
    const auto store = open(how);
    ASSERT_THAT(greeting_, HasSubstr(" sync=" + method + " "));
    where_ = "gid." + store->unique() + ".e1";
    const auto expect = [&](const std::string& request, const std::string& pattern) {
      EXPECT_THAT(lines(*store, request), MatchesRegex(pattern)) << request.substr(0, 80);
    };
    for (const auto lesson :
         {create_lesson, inspect_lesson, tickets_lesson, group_lesson, prune_lesson}) {
      expect(lesson(), "ok");
    }
    expect("N", "ok");
    expect("F gid 1 a", "= gid 1 a");
    expect("A gid 1", "ok " + where_);
    expect("W", "ok");
    enter(*store, 2);
    expect("R gid 1", "[.] 0");
    begin(*store, 2, "");
    expect(on('C', "k - w 0 K v"), "ok 0.0-w.0");
    expect(on('C', "k 0.0-w.0 x 0 K v2"), "ok 1.1-x.0");
    expect(on('H', "k 1.1-x.0 7"), "ok 2.1-x.7");
    expect(on('G'), "= 2.1-x.7 K v2");
    expect(on('D'), "= 2.1-x.7 K v2");
    expect(on('Q'), "= [0-9]+");
    expect(on('T', "k c t"), "ok");
    expect(on('L'), "= c:t");
    expect("K " + where_, "k k,[.]");
    const auto close_and_reopen = [&] {
      expect(on('X', "to%20b"), "k k,[.]");
      expect("S", "=( [-0-9.]+){5} to%20b");
      expect(on('X', "-"), "k k,[.]");
      expect("S", "=( [-0-9.]+){5}");
    };
    close_and_reopen();
    enter(*store, 3);
    expect("R gid 2", "k k 1-x,v K v2 end,v -,[.] 1");
    begin(*store, 3, "k K v3");
    expect(on('U', "drop"), "ok");
    expect(on('U', "idle k"), "v [0-9]+ ./k,= [0-9]+");
    expect(on('U', "raise - 3-5-9"), "= -3-5-9");
    expect("V " + where_, "= -3-5-9");
    expect(on('U', "remove k:0.0-loaded.0"), "v k,ok");
    expect(on('C', "k -3-5-9 y 0 K v4"), "ok 0.0-y.0");
    close_and_reopen();
  }
};

INSTANTIATE_TEST_SUITE_P(Shells, ShellStoreTools, ::testing::ValuesIn(all_shells()),
                         [](const auto& of) { return of.param.name; });

class ShellStoreToolCases : public ShellStoreTools {};

INSTANTIATE_TEST_SUITE_P(Shells, ShellStoreToolCases, ::testing::Values(all_shells().front()),
                         [](const auto& of) { return of.param.name; });

TEST_P(ShellStoreTools, EverythingWorksWithSyncFile) { run_every_operation("file"); }
TEST_P(ShellStoreTools, EverythingWorksWithFsync) { run_every_operation("fsync"); }
TEST_P(ShellStoreTools, EverythingWorksWithDd) { run_every_operation("dd"); }
TEST_P(ShellStoreTools, EverythingWorksWithPerl) { run_every_operation("perl"); }
TEST_P(ShellStoreTools, EverythingWorksWithPython) { run_every_operation("python"); }
TEST_P(ShellStoreTools, EverythingWorksWithPlainSync) { run_every_operation("all"); }

TEST_P(ShellStoreTools, EverythingWorksWithoutSyncOrOptionalTools) {
  for (const char* name : {"sed", "ls", "uname", "kill", "df"}) fs::remove(tool(name));
  run_every_operation("none");
}

TEST_P(ShellStoreToolCases, SyncsEveryLoadedFileAcrossBatches) {
  sync_only_by("fsync");
  const auto store = open_active();
  enter(*store, 2);
  std::string keys;
  std::string values;
  for (int i = 0; i < 110; ++i) {
    keys += (i == 0 ? "k" : ",k") + std::to_string(i);
    values += " K v";
  }
  begin(*store, 2, keys + values);
  const std::string synced = text_of(scratch_.path() / "synced");
  for (const auto& entry : fs::recursive_directory_iterator(root_ / where_)) {
    const std::string name = entry.path().lexically_relative(root_ / where_);
    EXPECT_TRUE(synced.contains(".e2/" + name + "\n")) << name;
  }
}

TEST_P(ShellStoreToolCases, CreatesNoStoreWithUnsafeTools) {
  const std::vector<std::array<std::string, 3>> cases{
      {"mv", kCopyingMv, "mv"},
      {"mv", R"(test -d "$2" && exec $REAL "$@"; /bin/cp "$2" "$3" && rm "$2")", "mv"},
      {"mv", R"($REAL "$@"; exit 0)", "mv"},
      {"mv", R"(test -e "$2" && rm -rf "$3/$2"; exec $REAL "$@")", "mv"},
      {"mv", R"(rm -f "$3"; exec $REAL "$@")", "mv"},
      {"ln", R"(exec $REAL -f "$@")", "ln"},
      {"ln", R"(exec /bin/cp -n "$@")", "ln"},
      {"uname", "echo CYGWIN_NT-10.0", "windows CYGWIN_NT-10.0"},
      {"uname", "echo MSYS_NT-10.0", "windows MSYS_NT-10.0"}};
  for (const auto& [name, script, reason] : cases) {
    replace(name, script);
    open();
    EXPECT_EQ(greeting_, "dex-lock 1 error unsafe " + reason) << script;
    EXPECT_TRUE(fs::is_empty(root_)) << script;
    install(name);
  }
}

TEST_P(ShellStoreTools, NamesAMissingTool) {
  for (const std::string name : {"mv", "mkdir", "rm", "ln", "printf"}) {
    fs::remove(tool(name));
    open();
    const bool is_built_in = name == "printf" && greeting_.starts_with("dex-lock 1 files ");
    EXPECT_TRUE(is_built_in || greeting_ == "dex-lock 1 error unsafe missing " + name) << greeting_;
    install(name);
  }
}

TEST_P(ShellStoreToolCases, DoesNotStartToPruneWithoutRmdir) {
  fs::remove(tool("rmdir"));
  const auto store = open_active();
  store->ask(prune_lesson());
  EXPECT_EQ(store->ask(on('U', "raise - 1-5-9")), "! unsafe missing rmdir");
  EXPECT_EQ(text_of(root_ / "format"), "dex-lock files 1\n");
}

TEST_P(ShellStoreToolCases, PlainSyncOutsideLinuxNeedsEachClientsConsent) {
  replace("uname", "echo AIX");
  EXPECT_EQ(open_active()->ask("W"), "ok");
  sync_only_by("all");
  Connecting consenting = connecting();
  consenting.unsynced = true;
  EXPECT_EQ(open(consenting)->ask("W"), "ok");
  EXPECT_EQ(open()->ask("W"), "! unsafe sync");
}

TEST_P(ShellStoreTools, TestsToolsAgainOnlyIfTheyChange) {
  fs::create_directory(root_);  // Without it, systems.sh would run uname too.
  replace("uname", R"(echo >> "$DIR/tests"; echo Linux)");
  open();
  EXPECT_EQ(open()->ask("W"), "ok");
  EXPECT_EQ(text_of(scratch_.path() / "tests"), "\n");
  replace("mv", kCopyingMv);
  EXPECT_EQ(open()->ask("W"), "! unsafe mv");
}

TEST_P(ShellStoreTools, AnOpenConnectionNoticesAReplacedMv) {
  const auto store = open_active();
  EXPECT_EQ(store->ask(on('C', "k - w 0 K v")), "ok 0.0-w.0");
  replace("mv", kCopyingMv);
  for (int i = 0; shell_.name == "posh" && i < 100; ++i) {  // This shell has no test -ef.
    store->ask(on('D', "none"));
  }
  EXPECT_EQ(store->ask(on('H', "k 0.0-w.0 1")), "! unsafe mv");
  install("mv");
  EXPECT_EQ(store->ask(on('H', "k 0.0-w.0 1")), "ok 1.0-w.1");
}

TEST_P(ShellStoreToolCases, ARefusedStoreOnlyLetsItsLocksLeave) {
  const auto store = open_active();
  store->ask(on('C', "k - w 0 K v"));
  replace("mv", kCopyingMv);
  for (const std::string& request :
       {on('C', "k 0.0-w.0 x 0 K v2"), on('C', "new - x 0 N v"), on('D'), on('X', "away"),
        on('U', "raise - 1-5-9"), std::string("F gid 1 a"), std::string("A gid 1")}) {
    EXPECT_EQ(store->ask(request), "! unsafe mv") << request;
  }
  EXPECT_EQ(store->ask(on('G')), "= 0.0-w.0 K v");
  EXPECT_EQ(store->ask(on('C', "%2fsuccessor - w 0 /successor v")), "ok 0.0-w.0");
  enter(*store, 2);
  EXPECT_THAT(lines(*store, "R gid 1"), HasSubstr("v K v end"));
  EXPECT_EQ(store->ask(on('H', "k 0.0-w.0 1")), "! sealed");
}

// Fills a SmallDisk until only `spare` files of `bytes` bytes fit.
void fill_disk(const fs::path& root, int spare, std::size_t bytes) {
  fs::create_directory(root / "ballast");
  const auto file = [&](int number) { return root / "ballast" / std::to_string(number); };
  int count = 0;
  while (std::ofstream(file(count)) << std::string(bytes, 'x') << std::flush) ++count;
  for (int i = 0; i <= spare; ++i) fs::remove(file(count - i));
}

TEST_P(ShellStoreToolCases, AFullDiskNeitherPassesNorFailsTheTools) {
  const SmallDisk disk(root_);
  if (!disk.mounted()) GTEST_SKIP() << "only root can mount a small disk";
  const auto store = open_active();
  store->ask(on('C', "k - w 0 K v"));
  replace("mv", kCopyingMv);
  fill_disk(root_, 2, 0);
  EXPECT_THAT(store->ask(on('C', "k 0.0-w.0 x 0 K v2")), StartsWith("! write "));
  EXPECT_EQ(store->ask(on('H', "k 0.0-w.0 1")), "ok 1.0-w.1");
  fs::remove_all(root_ / "ballast");
  EXPECT_EQ(store->ask(on('C', "k 1.0-w.1 x 0 K v2")), "! unsafe mv");
}

TEST_P(ShellStoreToolCases, TheFirstPruneNeverTakesTheLastSpace) {
  for (int spare = 0; spare <= 12; ++spare) {
    SCOPED_TRACE(spare);
    const SmallDisk disk(root_);
    if (!disk.mounted()) GTEST_SKIP() << "only root can mount a small disk";
    const auto store = open_active();
    store->ask(prune_lesson());
    store->ask(on('C', "k - w 0 K v"));
    fill_disk(root_, spare, spare == 0 ? 8192 : 0);
    const auto before = names_in(root_);
    if (store->ask(on('U', "raise - 1-5-9")) == "= -1-5-9") {
      EXPECT_EQ(store->ask(on('C', "new -1-5-9 w 0 N v")), "ok 0.0-w.0");
    } else {
      EXPECT_LT(spare, 12);
      EXPECT_EQ(names_in(root_), before);
      EXPECT_TRUE(fs::is_directory(root_ / "tmp") && fs::is_empty(root_ / "tmp"));
    }
  }
}

TEST_P(ShellStoreToolCases, APruneWithoutSymbolicLinksChangesNothing) {
  replace("ln", R"(test "$1" != -s && exec $REAL "$@")");
  const auto store = open_active();
  store->ask(prune_lesson());
  EXPECT_THAT(store->ask(on('U', "raise - 1-5-9")), StartsWith("! write "));
  EXPECT_EQ(store->ask(on('C', "k - w 0 K v")), "ok 0.0-w.0");
}

}  // namespace
}  // namespace dexlock::testing::shell_store_tools_test
