// An embedded store whose process writes in batches.
#include <sys/mount.h>
#include <sys/resource.h>

#include "embedded_store_fixture.hpp"

namespace dexlock::embedded_store_fixture::write_batch_test {
namespace {

Result<Store> try_keep(const fs::path& path) {
  return EmbeddedStore::open({.path = path, .lock_wait = kPatience, .keeps_lock = true});
}

Store keep(const fs::path& path) {
  auto store = try_keep(path);
  EXPECT_TRUE(store) << error_text(store);
  return store.value_or(nullptr);
}

std::uint64_t durable_there(EmbeddedStore& store, std::string_view key) {
  const auto cell = store.read(key);
  EXPECT_TRUE(cell) << error_text(cell);
  return cell ? number_of(cell->durable) : 0;
}

TEST_F(EmbeddedStoreTest, KeptTurnsCostOneSyncAChangeAndNoneForVolatileOnes) {
  const Store store = keep(path());
  ASSERT_TRUE(store && increment(*store, "n", Part::durable));
  int before = lmdb_syncs;
  ASSERT_TRUE(increment(*store, "n", Part::durable));
  EXPECT_EQ(lmdb_syncs - before, 1);
  before = lmdb_syncs;
  ASSERT_TRUE(increment(*store, "n", Part::soft));
  EXPECT_EQ(lmdb_syncs - before, 0);
  EXPECT_EQ(durable_there(*store, "n"), 2U);
  EXPECT_EQ(store->keys().value(), std::vector<std::string>{"n"});
  EXPECT_EQ(durable_there(*store, "n"), 2U);
}

// LMDB gets the changes of a batch only when something needs them there.
TEST_F(EmbeddedStoreTest, EveryReaderSeesTheLatestChangesOfABatch) {
  const Store store = keep(path());
  ASSERT_TRUE(store);
  const auto write_twice = [&](const std::string& key) {
    return increment(*store, key, Part::durable) && increment(*store, key, Part::durable);
  };
  ASSERT_TRUE(write_twice("c"));
  EXPECT_TRUE(store->write_times(std::vector<std::string>{"c"}).value().at(0));
  ASSERT_TRUE(write_twice("b") && write_twice("c"));
  EXPECT_EQ(store->cells_after("b", 1).value().at(0).cell.durable, "4");
  ASSERT_TRUE(write_twice("c") && write_twice("a"));
  EXPECT_TRUE(store->check());
  EXPECT_FALSE(store->in_batch());
  EXPECT_EQ(durable_there(*store, "a"), 2U);
  EXPECT_EQ(durable_there(*store, "c"), 6U);
}

TEST_F(EmbeddedStoreTest, KeptTurnsAreGivenToWhoWaits) {
  const Store store = keep(path());
  ASSERT_TRUE(store && increment(*store, "n", Part::durable));
  Child other([&](int out) {
    const auto same = try_open(path());
    const bool seen = same && durable_there(**same, "n") >= 1;
    return seen && increment(**same, "n", Part::durable) && tell(out, "x");
  });
  const auto deadline = std::chrono::steady_clock::now() + kPatience;
  while (durable_there(*store, "n") < 2 && std::chrono::steady_clock::now() < deadline) {
    store->rest();
  }
  EXPECT_EQ(other.read_text(1), "x");
  EXPECT_TRUE(other.ended_well());
  EXPECT_EQ(increment(*store, "n", Part::durable).value(), 3U);
}

// What the change is told in place of the texts, or what it makes of them.
std::uint64_t increment_parsed(EmbeddedStore& store, bool& was_parsed) {
  std::uint64_t next = 0;
  const auto done = store.transact("n", [&](const Cell& cell, std::string_view) {
    auto number = std::static_pointer_cast<std::uint64_t>(cell.parsed);
    was_parsed = number != nullptr;
    if (!number) {
      number = std::make_shared<std::uint64_t>(number_of(cell.durable));
    }
    next = ++*number;
    Change change{.durable = std::to_string(next)};
    change.parsed = std::move(number);
    return change;
  });
  EXPECT_TRUE(done) << error_text(done);
  return next;
}

TEST_F(EmbeddedStoreTest, KeptTurnsParseNothingTwiceUnlessSomebodyElseChangesIt) {
  const Store store = keep(path());
  ASSERT_TRUE(store);
  bool parsed = false;
  EXPECT_EQ(increment_parsed(*store, parsed), 1U);
  EXPECT_FALSE(parsed);
  EXPECT_EQ(increment_parsed(*store, parsed), 2U);
  EXPECT_TRUE(parsed);
  const auto end_batch = [&] {
    const auto deadline = std::chrono::steady_clock::now() + kPatience;
    while (store->rest() && std::chrono::steady_clock::now() < deadline) {
    }
  };
  end_batch();
  EXPECT_EQ(increment_parsed(*store, parsed), 3U);
  EXPECT_TRUE(parsed) << "a new batch behind the last one";
  for (const Part part : {Part::durable, Part::soft}) {
    end_batch();
    Child other([&](int) {
      const auto same = try_open(path());
      return same && increment(**same, "n", part);
    });
    EXPECT_TRUE(other.ended_well());
    increment_parsed(*store, parsed);
    EXPECT_FALSE(parsed);
  }
  EXPECT_EQ(durable_there(*store, "n"), 6U);
}

TEST_F(EmbeddedStoreTest, KeptTurnsForgetWhatWasParsedWithAChangeThatFails) {
  const Store store = keep(path());
  ASSERT_TRUE(store);
  bool parsed = false;
  EXPECT_EQ(increment_parsed(*store, parsed), 1U);
  const auto refused = store->transact("n", [&](const Cell& cell, std::string_view) {
    ++*std::static_pointer_cast<std::uint64_t>(cell.parsed);
    return Change{.durable = std::string(kCellTextBytesMax + 1, 'x'), .soft = {}};
  });
  expect_refused(refused, Errc::bad_argument, "cannot store a value of");
  EXPECT_EQ(increment_parsed(*store, parsed), 2U);
  EXPECT_FALSE(parsed);
}

TEST_F(EmbeddedStoreTest, KeptTurnsEndWhenTheyAreNotUsed) {
  const Store store = keep(path());
  ASSERT_TRUE(store && increment(*store, "n", Part::durable));
  EXPECT_TRUE(store->rest());
  const auto deadline = std::chrono::steady_clock::now() + kPatience;
  while (store->rest() && std::chrono::steady_clock::now() < deadline) {
  }
  EXPECT_FALSE(store->rest());
  const int before = lmdb_syncs;
  EXPECT_EQ(durable_there(*store, "n"), 1U);
  EXPECT_EQ(lmdb_syncs, before);
}

// The clock by which those who wait are known begins anew with the machine.
TEST_F(EmbeddedStoreTest, KeptTurnsAreNotGivenToWhoWaitedBeforeTheMachineStarted) {
  const Store store = keep(path());
  ASSERT_TRUE(store);
  constexpr std::streamoff kWaiterPlace = 80;
  std::fstream(path() / "turn", std::ios::in | std::ios::out).seekp(kWaiterPlace)
      << "9000000000000000000 ";
  ASSERT_TRUE(increment(*store, "n", Part::durable));
  const int before = lmdb_syncs;
  ASSERT_TRUE(increment(*store, "n", Part::durable));
  EXPECT_EQ(lmdb_syncs - before, 1) << "a commit, or a wait for nobody";
  EXPECT_TRUE(store->rest());
}

// Every number that was told is there for whoever is next, and under the same id.
void lose_nothing_of_killed_keepers(const fs::path& path, Part part) {
  const std::string boot = open_store(path)->boot();
  std::uint64_t told = 0;
  for (int i = 0; i < 25; ++i) {
    Child keeper([&](int out) {
      const auto store = try_keep(path);
      for (;;) {
        const auto number = store ? increment(**store, "n", part) : std::unexpected(store.error());
        if (!number || !tell(out, &*number, sizeof *number)) {
          return false;
        }
      }
    });
    std::uint64_t number = 0;
    for (int heard = 0; heard < 1 + i * 7 % 60; ++heard) {
      ASSERT_TRUE(keeper.read(&number, sizeof number)) << "it gave up";
    }
    keeper.kill_it();
    do {
      EXPECT_GT(number, told);
      told = number;
    } while (keeper.read(&number, sizeof number));
    if (i % 3 == 0) {
      const Store next = open_store(path);
      const auto cell = next->read("n");
      ASSERT_TRUE(cell) << error_text(cell);
      EXPECT_GE(number_of(part == Part::durable ? cell->durable : cell->soft), told);
      EXPECT_EQ(next->boot(), boot);
    }
  }
  const auto sound = open_store(path)->check();
  EXPECT_TRUE(sound) << error_text(sound);
}

TEST_F(EmbeddedStoreTest, KeptTurnsOfKilledProcessesLoseNothingDurable) {
  lose_nothing_of_killed_keepers(path(), Part::durable);
}

TEST_F(EmbeddedStoreTest, KeptTurnsOfKilledProcessesLoseNothingVolatile) {
  lose_nothing_of_killed_keepers(path(), Part::soft);
}

TEST_F(EmbeddedStoreTest, KeptTurnsOfSeveralProcessesCountTogether) {
  keep(path()).reset();
  constexpr std::uint64_t kEach = 150;
  const auto count = [&](bool keeps) {
    return [&, keeps](int) {
      const auto store = keeps ? try_keep(path()) : try_open(path());
      bool right = store.has_value();
      for (std::uint64_t i = 0; right && i < kEach; ++i) {
        right = increment(**store, "n", i % 2 == 0 ? Part::durable : Part::soft).has_value();
      }
      return right;
    };
  };
  Child first(count(true));
  Child second(count(true));
  Child third(count(false));
  EXPECT_TRUE(first.ended_well());
  EXPECT_TRUE(second.ended_well());
  EXPECT_TRUE(third.ended_well());
  const auto cell = open_store(path())->read("n");
  ASSERT_TRUE(cell) << error_text(cell);
  EXPECT_EQ(number_of(cell->durable), 3 * kEach / 2);
  EXPECT_EQ(number_of(cell->soft), 3 * kEach / 2);
}

TEST_F(EmbeddedStoreTest, KeptTurnsForgetAChangeThatFailsAndNothingElse) {
  const Store store = keep(path());
  ASSERT_TRUE(store && increment(*store, "n", Part::durable));
  const std::vector<EmbeddedStore::Item> items{
      {"n", [](const Cell&, std::string_view) { return Change{.durable = "7", .soft = "7"}; }},
      {"m", [](const Cell&, std::string_view) {
         return Change{.durable = std::string(kCellTextBytesMax + 1, 'x'), .soft = {}};
       }}};
  expect_refused(store->transact(items), Errc::bad_argument, "cannot store a value of");
  EXPECT_EQ(durable_there(*store, "n"), 1U);
  EXPECT_THROW(static_cast<void>(
                   store->transact("n", [](const Cell&, std::string_view) -> Change { throw 1; })),
               int);
  EXPECT_EQ(increment(*store, "n", Part::durable).value(), 2U);
}

TEST_F(EmbeddedStoreTest, KeptTurnsTakeChangesThatTheirLogHasNoRoomFor) {
  const Store store = keep(path());
  ASSERT_TRUE(store);
  const std::string text(kCellTextBytesMax, 't');
  const std::vector<std::string> keys{"0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11"};
  for (int i = 0; i < 3; ++i) {
    std::vector<EmbeddedStore::Item> items;
    for (const std::string& key : keys) {
      items.push_back({key, [&](const Cell&, std::string_view) {
                         return Change{.durable = std::to_string(i) + text.substr(1), .soft = {}};
                       }});
    }
    const auto done = store->transact(items);
    ASSERT_TRUE(done) << error_text(done);
    const auto cell = store->read("11");
    ASSERT_TRUE(cell && cell->durable) << error_text(cell);
    EXPECT_EQ(cell->durable->substr(0, 2), std::to_string(i) + 't');
  }
}

TEST_F(EmbeddedStoreTest, KeptTurnsAreNotUsedAgainAfterTheirLogFailed) {
  Store store = keep(path());
  ASSERT_TRUE(store && increment(*store, "n", Part::durable));
  lmdb_syncs_to_fail = 1;
  expect_refused(increment(*store, "n", Part::durable), Errc::io, "log");
  expect_refused(increment(*store, "n", Part::durable), Errc::io, "restart the process");
  store.reset();
  Child next([&](int) {
    const auto again = try_open(path());
    return again && durable_there(**again, "n") >= 1;
  });
  EXPECT_TRUE(next.ended_well());
}

TEST_F(EmbeddedStoreTest, KeptTurnsGoOnWhenThereIsRoomForTheirLogAgain) {
  const Store store = keep(path());
  ASSERT_TRUE(store && increment(*store, "n", Part::durable));
  const auto ignore = ::signal(SIGXFSZ, SIG_IGN);
  struct rlimit before {};
  ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
  const struct rlimit small { .rlim_cur = 150, .rlim_max = before.rlim_max };
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &small), 0);
  const auto refused = increment(*store, "n", Part::durable);
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &before), 0);
  ::signal(SIGXFSZ, ignore);
  expect_refused(refused, Errc::store_full, "log");
  EXPECT_EQ(increment(*store, "n", Part::durable).value_or(0), 2U);
}

TEST_F(EmbeddedStoreTest, KeptTurnsLoseNothingWhenTheDiskBecomesFull) {
  const fs::path disk = scratch_.path() / "disk";
  fs::create_directory(disk);
  if (::mount("tmpfs", disk.c_str(), "tmpfs", 0, "size=32m") != 0) {
    GTEST_SKIP() << "needs the right to mount a small tmpfs";
  }
  std::uint64_t told = 0;
  {
    Child keeper([&](int out) {
      const auto store = try_keep(disk / "store");
      for (;;) {
        const auto number =
            store ? increment(**store, "n", Part::durable) : std::unexpected(store.error());
        if (!number || !tell(out, &*number, sizeof *number)) {
          return false;
        }
      }
    });
    ASSERT_TRUE(keeper.read(&told, sizeof told));
    std::ofstream(disk / "rest") << std::string(std::size_t{32} << 20U, 'x');
    while (told < 700) {
      ASSERT_TRUE(keeper.read(&told, sizeof told));
    }
    keeper.kill_it();
    while (keeper.read(&told, sizeof told)) {
    }
  }
  Child next([&](int) {
    const auto store = try_open(disk / "store");
    return store && durable_there(**store, "n") >= told;
  });
  EXPECT_TRUE(next.ended_well());
  ::umount2(disk.c_str(), MNT_DETACH);
}

TEST_F(EmbeddedStoreTest, KeptTurnsEndWhenWritingBackTheirVolatileTableFailed) {
  const Store store = keep(path());
  ASSERT_TRUE(store && increment(*store, "n", Part::soft));
  const std::string old = store->boot();
  write_backs_to_fail = 1;
  EXPECT_EQ(increment(*store, "n", Part::soft).value_or(0), 1U);
  EXPECT_NE(store->boot(), old);
}

TEST_F(EmbeddedStoreTest, KeptTurnsSayThatTheirStoreIsGone) {
  const Store store = keep(path());
  ASSERT_TRUE(store && increment(*store, "n", Part::durable));
  fs::rename(path(), scratch_.path() / "elsewhere");
  expect_refused(increment(*store, "n", Part::durable), Errc::store_gone, "was removed");
}

// An older program may have used the store in between, as docs/internals/lmdb-store.md permits.
TEST_F(EmbeddedStoreTest, KeptTurnsKeepOlderProgramsAwayAgainWhenTheyComeBack) {
  const auto format = [&] {
    std::string line;
    std::ifstream file(path() / "format");
    std::getline(file, line);
    return line;
  };
  keep(path()).reset();
  EXPECT_EQ(format(), "dex-lock lmdb 2");
  std::ofstream(path() / "format") << "dex-lock lmdb 1\n";
  const Store store = keep(path());
  ASSERT_TRUE(store && increment(*store, "n", Part::durable));
  EXPECT_EQ(format(), "dex-lock lmdb 2");
}

// It would not look at the log.
TEST_F(EmbeddedStoreTest, KeptTurnsWaitForTheEndOfWhatMayBeAnOlderProgram) {
  open_store(path()).reset();
  Child older([&](int out) {
    const auto store = try_open(path());
    return store && tell(out, "o") && ::pause() == 0;
  });
  ASSERT_EQ(older.read_text(1), "o");
  Store store = keep(path());
  ASSERT_TRUE(store && increment(*store, "n", Part::durable));
  EXPECT_FALSE(store->rest());
  EXPECT_FALSE(fs::exists(path() / "log"));
  store.reset();
  older.kill_it();
  store = keep(path());
  ASSERT_TRUE(store && increment(*store, "n", Part::durable));
  EXPECT_TRUE(store->rest());
}

// What a batch has taken at the end of a file and given back is never written.
TEST_F(EmbeddedStoreTest, KeptTurnsLeaveNoFileThatSeemsCutOff) {
  const Store store = keep(path());
  ASSERT_TRUE(store);
  const auto put = [&](const std::string& key, std::size_t pages) {
    constexpr std::size_t kPage = 4096;
    EXPECT_TRUE(write(*store, key, {.durable = std::string(pages * kPage - 100, 't')}));
  };
  const auto end_batch = [&] { EXPECT_TRUE(store->set_meta_once("turn", "ended")); };
  for (const std::size_t pages : {60U, 1U, 1U, 1U}) {  // leaves a gap
    put("gap", pages);
    end_batch();
  }
  put("a", 12);
  put("between", 1);
  put("b", 12);
  put("rest", 24);
  put("a", 13);
  put("b", 13);
  put("last", 20);
  put("between", 2);
  put("last", 21);  // goes to where a and b were
  end_batch();
  Child other([&](int) { return try_open(path()).has_value(); });
  EXPECT_TRUE(other.ended_well());
}

TEST_F(EmbeddedStoreTest, KeptTurnsDoNotGrowForReadersThatWereKilled) {
  const Store store = keep(path());
  ASSERT_TRUE(store);
  const auto bytes_after = [&](int batches) {
    for (int i = 0; i < batches; ++i) {
      for (int key = 0; key < 100; ++key) {
        EXPECT_TRUE(write(*store, std::to_string(key), {.durable = std::string(2000, 't')}));
      }
      EXPECT_TRUE(store->set_meta_once("turn", "ended"));
    }
    return fs::file_size(path() / "records" / "data.mdb");
  };
  bytes_after(3);
  Child child([&](int out) {
    auto env = LmdbEnv::open({.directory = path() / "records"});
    auto txn = env ? (*env)->begin_read() : std::unexpected(env.error());
    return txn && tell(out, "r") && ::pause() == 0;
  });
  ASSERT_EQ(child.read_text(1), "r");
  child.kill_it();
  const auto before = bytes_after(5);
  EXPECT_LE(bytes_after(50), before);
}

TEST_F(EmbeddedStoreTest, IsDamagedWithRecordsFromBeforeItsLog) {
  open_store(path()).reset();
  Child keeper([&](int out) {
    const auto store = try_keep(path());
    fs::copy_file(path() / "records" / "data.mdb", scratch_.path() / "older");
    return store && increment(**store, "n", Part::durable) &&
           (*store)->set_meta_once("turn", "ended") && increment(**store, "n", Part::durable) &&
           tell(out, "x") && ::pause() == 0;
  });
  ASSERT_EQ(keeper.read_text(1), "x");
  keeper.kill_it();
  fs::copy_file(scratch_.path() / "older", path() / "records" / "data.mdb",
                fs::copy_options::overwrite_existing);
  const Store store = open_store(path());
  ASSERT_TRUE(store);
  expect_refused(store->read("n"), Errc::store_damaged, "is newer than the rest of the store");
}

TEST_F(EmbeddedStoreTest, IsDamagedWithoutTheLogOfItsKeptTurns) {
  keep(path()).reset();
  fs::remove(path() / "log");
  expect_refused(try_open(path()), Errc::store_damaged, "log is missing");
}

TEST_F(EmbeddedStoreTest, KeptTurnsGoWithoutALogWhereThereIsNoRoomForOne) {
  const fs::path disk = scratch_.path() / "disk";
  fs::create_directory(disk);
  if (::mount("tmpfs", disk.c_str(), "tmpfs", 0, "size=1m") != 0) {
    GTEST_SKIP() << "needs the right to mount a small tmpfs";
  }
  {
    const Store store = keep(disk / "store");
    EXPECT_TRUE(store && increment(*store, "n", Part::durable));
    EXPECT_FALSE(store && store->rest());
  }
  ::umount2(disk.c_str(), MNT_DETACH);
}

TEST_F(EmbeddedStoreTest, KeptTurnsOfAKilledProcessKeepTheSoftTextsThatItEdited) {
  Child killed([&](int out) {
    const Store store = keep(path());
    const std::array<std::string_view, 3> keys{"absent", "n", "n"};
    const auto edit = [](std::size_t, std::string_view, std::string_view soft) {
      return soft == "1" ? "10" : "11";
    };
    return increment(*store, "n", Part::durable) && increment(*store, "n", Part::soft) &&
           store->edit_soft(keys, edit) && tell(out, "x") && ::raise(SIGKILL) == 0;
  });
  ASSERT_EQ(killed.read_text(1), "x");
  const Store store = keep(path());
  EXPECT_EQ(store->read("n")->soft, "11");
  EXPECT_FALSE(store->read("absent")->soft);
}

TEST_F(EmbeddedStoreTest, KeptTurnsCountEachKeyOnceForTheRoomThatTheyNeed) {
  ParsedCells cells;
  cells.keep("known", std::make_shared<int>());
  EXPECT_TRUE(cells.is_first_put("known"));
  EXPECT_FALSE(cells.is_first_put("known"));
  EXPECT_TRUE(cells.is_first_put("other"));
  cells.begin_batch();
  EXPECT_TRUE(cells.is_first_put("known"));
}

}  // namespace
}  // namespace dexlock::embedded_store_fixture::write_batch_test
