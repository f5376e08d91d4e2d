// The contract of Storage, checked on LMDB and in memory, each with and without batches.
#include <gtest/gtest.h>

#include <array>
#include <thread>
#include <tuple>

#include "storage_homes.hpp"

namespace dexlock::sim::storage_conformance_test {
namespace {

using Cell = Storage::Cell;
using Edit = Storage::Change;
using Names = std::vector<std::string>;
using Text = std::optional<std::string>;

template <typename T>
bool fails_with(Errc code, const Result<T>& result) {
  return !result && result.error().code == code;
}

Storage::ChangeFunction returning(const Edit& edit) {
  return [edit](const Cell&, std::string_view) { return edit; };
}

Edit save_soft(const Cell& cell, std::string_view /*boot*/) {
  return {.durable = cell.durable == cell.soft ? Text() : cell.soft};
}

std::string append_mark(std::string_view old) { return std::string(old) + '+'; }

std::string listing(SealedStorage& sealed, std::string_view after = "", int most = 100) {
  std::string text;
  EXPECT_TRUE(sealed.walk_after(after, [&](auto key, auto durable, const Text& soft) {
    text.append(key).append("=").append(durable).append("/").append(soft.value_or("-")) += ';';
    return --most > 0;
  }));
  return text;
}

class StorageConformance : public ::testing::TestWithParam<std::tuple<bool, bool>> {
 protected:
  void SetUp() override {
    if (std::get<0>(GetParam())) {
      home_ = std::make_unique<LmdbHome>();
    } else {
      home_ = std::make_unique<MemoryHome>();
    }
    restart();
  }

  static bool forms_batches() { return std::get<1>(GetParam()); }
  void restart() {
    store_.reset();
    store_ = home_->open(forms_batches());
  }
  void reboot() {
    store_.reset();
    home_->reboot();
    restart();
  }
  void follow() { store_ = store_->open_again().value(); }

  // Returns the cell as the transaction has seen it.
  Cell put(std::string_view key, const Edit& edit) {
    Cell seen;
    EXPECT_TRUE(store_->transact(key, [&](const Cell& before, std::string_view boot) {
      seen = before;
      seen.boot = boot;
      return edit;
    }));
    return seen;
  }
  Cell cell(std::string_view key) { return store_->read(key).value(); }
  // Returns "DURABLE/SOFT", with a dash for a missing text.
  std::string texts(std::string_view key) {
    const Cell found = cell(key);
    return found.durable.value_or("-") + '/' + found.soft.value_or("-");
  }
  void mark_as_used() { EXPECT_TRUE(store_->set_meta_once("used", "yes")); }
  Result<bool> seal(const Result<Text>& next) {
    return store_->seal("epoch", "used", [&](const Text&) { return next; });
  }
  void enter(const std::string& epoch) {
    EXPECT_TRUE(seal(epoch).value());
    follow();
  }
  std::unique_ptr<SealedStorage> sealed() { return store_->open_sealed().value(); }
  void expect_gone() {
    EXPECT_TRUE(fails_with(Errc::store_gone, store_->read("a")));
    EXPECT_TRUE(fails_with(Errc::store_gone, store_->transact("a", returning({"late"}))));
    EXPECT_TRUE(fails_with(Errc::store_gone, store_->set_meta_once("late", "x")));
    EXPECT_TRUE(fails_with(Errc::store_gone, seal("late")));
    for (const auto call : {&Storage::try_commit, &Storage::compact, &Storage::remove_sealed,
                            &Storage::remove_dropped}) {
      EXPECT_TRUE(fails_with(Errc::store_gone, (*store_.*call)()));
    }
    EXPECT_FALSE(store_->has_failed());
  }

  std::unique_ptr<StorageHome> home_;
  std::shared_ptr<Storage> store_;
};

INSTANTIATE_TEST_SUITE_P(Homes, StorageConformance,
                         ::testing::Combine(::testing::Bool(), ::testing::Bool()),
                         [](const auto& of) {
                           return std::string(std::get<0>(of.param) ? "lmdb" : "memory") +
                                  (std::get<1>(of.param) ? "_batched" : "");
                         });

TEST_P(StorageConformance, ChangesOnlyThePartsThatAreSetAndRunsItemsInOrder) {
  EXPECT_EQ(texts("a"), "-/-");
  EXPECT_EQ(put("a", {.durable = "d", .aside = append_mark}).boot, store_->boot());
  put("a", {.soft = "s", .aside = append_mark});
  EXPECT_EQ(texts("a"), "d/s");
  EXPECT_EQ(store_->aside("a").value(), "++");
  const std::vector<Storage::Item> items{
      {"a", returning({.soft = "t"})}, {"a", save_soft}, {"b", returning({"", ""})}};
  ASSERT_TRUE(store_->transact(items));
  EXPECT_EQ(texts("a"), "t/t");
  EXPECT_EQ(texts("b"), "/");
}

TEST_P(StorageConformance, KeepsTheVolatileTableAsLongAsTheBootId) {
  const std::string incarnation = store_->incarnation();
  const std::string boot = put("a", {.durable = "d", .soft = "s", .aside = append_mark}).boot;
  restart();
  EXPECT_EQ(cell("a").boot, boot);
  EXPECT_EQ(texts("a"), "d/s");
  reboot();
  EXPECT_NE(cell("a").boot, boot);
  EXPECT_EQ(texts("a"), "d/-");
  EXPECT_EQ(store_->aside("a").value(), "");
  EXPECT_EQ(store_->incarnation(), incarnation);
  EXPECT_EQ(cell("a").generation, 0U);
}

TEST_P(StorageConformance, CountsEachLossOfUnsyncedChangesOnce) {
  for (unsigned losses = 0; losses < 2; ++losses) {
    EXPECT_EQ(put("a", {.soft = "s", .unsynced = true}).generation, losses);
    restart();
    EXPECT_EQ(cell("other").generation, losses);
    reboot();
    reboot();
    EXPECT_EQ(cell("other").generation, losses + 1);
  }
}

TEST_P(StorageConformance, SyncsMoreKeysThanFitIntoOneCommit) {
  std::vector<Storage::Put> puts;
  while (puts.size() < 2 * Storage::kItemsMax + 1) {
    puts.push_back({std::to_string(puts.size()), "old", "new"});
  }
  ASSERT_TRUE(store_->put_all(puts, "used"));
  ASSERT_TRUE(store_->sync_all(save_soft));
  EXPECT_EQ(put("0", {.soft = "new", .unsynced = true}).durable, "old");
  ASSERT_TRUE(store_->sync_all(save_soft));
  reboot();
  EXPECT_EQ(cell("0").generation, 0U);
  for (const Storage::Put& one : puts) {
    ASSERT_EQ(texts(one.key), "new/-");
  }

  ASSERT_TRUE(store_->put_all(puts, "used"));
  put("0", {.soft = "new", .unsynced = true});
  EXPECT_TRUE(fails_with(Errc::store_damaged, store_->sync_all(returning({.unsynced = true}))));
  EXPECT_TRUE(fails_with(Errc::store_busy, store_->sync_all(returning({"never enough"}))));
  reboot();
  EXPECT_EQ(cell("0").generation, 1U);
}

TEST_P(StorageConformance, NotesAnUnsyncedChangeThatFollowsASync) {
  put("a", {.soft = "1", .unsynced = true});
  ASSERT_TRUE(store_->sync_all(save_soft));
  put("a", {.soft = "2", .unsynced = true});
  reboot();
  EXPECT_EQ(cell("a").generation, 1U);
}

TEST_P(StorageConformance, RollsBackAFailedTransactionAndItsCaches) {
  put("a", {"d", "s"});
  const Edit lost{"lost", "lost", true, append_mark, std::make_shared<int>()};
  const std::vector<Storage::Item> items{
      {"new", returning(lost)},
      {"a", returning(lost)},
      {"big", returning({std::string(kCellTextBytesMax + 1, 'x')})}};
  EXPECT_TRUE(fails_with(Errc::bad_argument, store_->transact(items)));
  EXPECT_EQ(texts("a"), "d/s");
  EXPECT_EQ(store_->aside("a").value(), "");
  EXPECT_EQ(store_->keys().value(), Names{"a"});
  EXPECT_FALSE(put("a", {.soft = "t", .unsynced = true}).parsed);
  reboot();
  EXPECT_EQ(cell("a").generation, 1U);
}

TEST_P(StorageConformance, AcceptsKeysAndTextsUpToTheLimits) {
  const std::string key(kCellKeyBytesMax, 'k');
  const std::string text(kCellTextBytesMax, 'x');
  put(key, {text, text});
  EXPECT_TRUE(texts(key) == text + '/' + text);
  for (const std::string& bad : {key + 'k', std::string(), std::string(1, '\0')}) {
    EXPECT_TRUE(fails_with(Errc::bad_argument, store_->read(bad)));
    EXPECT_TRUE(fails_with(Errc::bad_argument, store_->transact(bad, returning({}))));
  }
}

TEST_P(StorageConformance, CachesTheParsedFormUntilSomethingElseIsCommitted) {
  const Edit cached{.durable = "d", .soft = "s", .parsed = std::make_shared<int>()};
  const std::array<std::string_view, 1> keys{"a"};
  put("a", cached);
  EXPECT_EQ(put("a", cached).parsed == cached.parsed, forms_batches());
  EXPECT_FALSE(cell("a").parsed);
  ASSERT_TRUE(store_->remove(keys, [](auto, auto&) { return false; }));
  EXPECT_EQ(put("a", cached).parsed == cached.parsed, forms_batches());
  ASSERT_TRUE(store_->remove(keys, [](auto, auto&) { return true; }));
  EXPECT_FALSE(put("a", cached).parsed);
  ASSERT_TRUE(store_->edit_soft(keys, [](auto, auto, auto) { return "edited"; }));
  EXPECT_FALSE(put("a", cached).parsed);
  ASSERT_TRUE(store_->put_all(std::vector<Storage::Put>{{"a", "loaded", ""}}, "used"));
  EXPECT_EQ(put("a", cached).durable, "loaded");
  put("a", {"plain"});
  EXPECT_EQ(put("a", {}).durable, "plain");
}

TEST_P(StorageConformance, EditsVolatileTextsOnlyOfCompleteCellsInABatch) {
  put("a", {.durable = "d"});
  put("b", {.soft = "s"});
  put("c", {"d", "s"});
  put("d", {"d", "t"});
  put("e", {"d", ""});
  const std::array<std::string_view, 6> keys{"a", "b", "c", "d", "e", "f"};
  std::string calls;
  ASSERT_TRUE(store_->edit_soft(keys, [&](std::size_t number, auto durable, auto soft) {
    calls.append(std::to_string(number)).append(durable).append(soft);
    return number == 2 ? "edited" : "";
  }));
  restart();
  EXPECT_EQ(calls, forms_batches() ? "2ds3dt" : "");
  EXPECT_EQ(texts("c"), forms_batches() ? "d/edited" : "d/s");
  EXPECT_EQ(texts("d"), "d/t");
}

TEST_P(StorageConformance, EndsABatchForOtherWorkAndWhenIdle) {
  const auto come_to_rest = [&] {
    for (int tries = 0; tries < 1000 && store_->rest(); ++tries) {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return !store_->rest();
  };
  const std::vector<std::function<bool()>> calls{
      [&] { return store_->try_commit().has_value(); },
      [&] { return store_->remove_sealed().has_value(); },
      [&] { return store_->remove_dropped().has_value(); },
      [&] { return !store_->is_worth_compacting(); },
      [&] { return !seal(Text()).value(); },
      come_to_rest};
  for (const auto& call : calls) {
    put("a", {"d", "s"});
    EXPECT_EQ(store_->in_batch(), forms_batches());
    EXPECT_TRUE(call());
    EXPECT_FALSE(store_->in_batch());
    EXPECT_EQ(store_->keys().value(), Names{"a"});
  }
}

TEST_P(StorageConformance, ListsKeysInByteOrderWithoutItsOwnEntries) {
  mark_as_used();
  put("\xc3\xa4", {"4"});
  put("ab", {"3", "s", true, append_mark});
  put("a", {.soft = "2"});
  put("Z", {"1"});
  EXPECT_EQ(store_->keys().value(), (Names{"Z", "a", "ab", "\xc3\xa4"}));
  EXPECT_EQ(store_->keys_after("Z", 2).value(), (Names{"a", "ab"}));
  EXPECT_EQ(store_->keys_after("aa", 1).value(), Names{"ab"});
  const auto cells = store_->cells_after("Z", 1).value();
  ASSERT_EQ(cells.size(), 1U);
  EXPECT_EQ(cells.front().key, "ab");
  EXPECT_EQ(cells.front().cell.soft, "s");
}

TEST_P(StorageConformance, KeepsTheFirstMetadata) {
  EXPECT_FALSE(store_->meta("group").value());
  EXPECT_EQ(store_->set_meta_once("group", "first").value(), "first");
  EXPECT_EQ(store_->set_meta_once("group", "second").value(), "first");
  reboot();
  EXPECT_EQ(store_->meta("group").value(), "first");
}

TEST_P(StorageConformance, RefusesNewKeysSealingAndPruningWhileClosed) {
  put("a", {.durable = "d"});
  put("b", {.soft = "s"});
  ASSERT_TRUE(store_->close_to_new_keys("first"));
  ASSERT_TRUE(store_->close_to_new_keys("second"));
  EXPECT_FALSE(cell("a").closed || cell("b").closed);
  EXPECT_EQ(put("new", {}).closed, "first");
  reboot();
  EXPECT_EQ(cell("b").closed, "first");
  EXPECT_TRUE(fails_with(Errc::bad_config, seal("2")));
  EXPECT_TRUE(fails_with(Errc::bad_config, store_->raise_floor({1, 1})));
  EXPECT_FALSE(seal(Text()).value());
  ASSERT_TRUE(store_->close_to_new_keys(""));
  EXPECT_FALSE(cell("new").closed);
  enter("2");
}

TEST_P(StorageConformance, SealsBothTablesAndStartsEmpty) {
  mark_as_used();
  put("a", {"1", "s", true});
  const std::string boot = put("b", {"2"}).boot;
  ASSERT_TRUE(store_->raise_floor({5, 5}));
  EXPECT_TRUE(fails_with(Errc::no_quorum, seal(fail(Errc::no_quorum, "refused"))));
  EXPECT_FALSE(sealed());
  ASSERT_TRUE(seal("2").value());
  expect_gone();
  follow();
  EXPECT_NE(store_->boot(), boot);
  EXPECT_EQ(store_->keys().value(), Names{});
  EXPECT_EQ(store_->meta("epoch").value(), "2");
  EXPECT_FALSE(store_->meta("used").value());
  EXPECT_FALSE(cell("a").floor.is_set());
  EXPECT_EQ(cell("a").generation, 0U);
  EXPECT_EQ(sealed()->meta("used").value(), "yes");
  EXPECT_EQ(listing(*sealed(), "", 1), "a=1/s;");
  EXPECT_EQ(listing(*sealed(), "a"), "b=2/-;");
  reboot();
  EXPECT_EQ(listing(*sealed()), "a=1/-;b=2/-;");
}

TEST_P(StorageConformance, DropsUnusedTablesAndKeepsThoseSealedBefore) {
  mark_as_used();
  put("a", {"1"});
  enter("2");
  put("a", {"2"});
  enter("3");
  ASSERT_TRUE(store_->remove_dropped());
  EXPECT_EQ(listing(*sealed()), "a=1/-;");
  mark_as_used();
  put("a", {"3"});
  enter("4");
  const auto reader = sealed();
  EXPECT_EQ(listing(*reader), "a=3/-;");
  ASSERT_TRUE(store_->remove_sealed());
  EXPECT_FALSE(sealed());
  EXPECT_EQ(listing(*reader), "a=3/-;");
}

TEST_P(StorageConformance, LeadsAStaleHandleToTheLatestRecordsButNeverToAnotherStore) {
  EXPECT_TRUE(fails_with(Errc::store_gone, store_->open_again()));
  const auto stale = home_->open(forms_batches());
  enter("2");
  enter("3");
  ASSERT_TRUE(store_->remove_sealed());
  store_ = stale;
  expect_gone();
  follow();
  EXPECT_EQ(store_->meta("epoch").value(), "3");
  put("a", {"d"});
  home_->wipe();
  expect_gone();
  EXPECT_TRUE(fails_with(Errc::store_gone, store_->open_again()));
  EXPECT_TRUE(fails_with(Errc::store_gone, stale->open_again()));
}

TEST_P(StorageConformance, LoadsManyKeysUntilTheMetadataIsSet) {
  put("a", {"old", "kept"});
  std::vector<Storage::Put> puts{{"a", "new", ""}};
  while (puts.size() < 2001) {
    puts.push_back({std::to_string(puts.size()), "d", "s"});
  }
  ASSERT_TRUE(store_->put_all(puts, "used"));
  EXPECT_EQ(store_->keys().value().size(), puts.size());
  EXPECT_EQ(texts("2000"), "d/s");
  mark_as_used();
  puts.front().durable = "late";
  ASSERT_TRUE(store_->put_all(puts, "used"));
  EXPECT_EQ(texts("a"), "new/kept");
}

TEST_P(StorageConformance, NeverLowersEitherPartOfTheFloor) {
  const TokenFloor highest{9, 7};
  EXPECT_FALSE(put("a", {"d"}).floor.is_set());
  ASSERT_TRUE(store_->raise_floor({9, 2}));
  EXPECT_EQ(store_->raise_floor({3, 7}).value(), highest);
  EXPECT_EQ(put("a", {}).floor, highest);
  reboot();
  EXPECT_EQ(store_->floor().value(), highest);
}

TEST_P(StorageConformance, RemovesEverythingUnderApprovedKeys) {
  const auto begun = std::chrono::floor<std::chrono::seconds>(store_->wall_now());
  put("a", {"go", "s", false, append_mark});
  put("b", {"stay", "s"});
  const std::array<std::string_view, 3> keys{"a", "b", "missing"};
  ASSERT_TRUE(store_->remove(keys, [](auto, const Cell& one) { return one.durable != "stay"; }));
  restart();
  EXPECT_EQ(store_->keys().value(), Names{"b"});
  EXPECT_EQ(store_->aside("a").value(), "");
  const auto times = store_->write_times(Names{"a", "b"}).value();
  EXPECT_FALSE(times.at(0));
  // The kernel's coarse clock can still be in the previous second.
  EXPECT_TRUE(times.at(1) >= begun - std::chrono::seconds(1) && times.at(1) <= store_->wall_now());
}

TEST_P(StorageConformance, CompactsWithTheEffectOfAReboot) {
  mark_as_used();
  put("old", {"d", "s"});
  enter("2");
  ASSERT_TRUE(store_->raise_floor({5, 5}));
  const std::string boot = put("a", {"d", "s", true}).boot;
  const auto written = store_->write_times(Names{"a"}).value();
  ASSERT_TRUE(store_->compact());
  expect_gone();
  follow();
  EXPECT_NE(store_->boot(), boot);
  EXPECT_EQ(texts("a"), "d/-");
  EXPECT_EQ(cell("a").generation, 1U);
  EXPECT_EQ(cell("a").floor.count, 5U);
  EXPECT_TRUE(store_->write_times(Names{"a"}).value() == written);
  EXPECT_EQ(store_->meta("epoch").value(), "2");
  EXPECT_EQ(listing(*sealed()), "old=d/s;");
}

TEST_P(StorageConformance, SharesTheHistoryAcrossEpochs) {
  const auto writer = store_->open_history();
  EXPECT_FALSE(writer->open(/*creates=*/false));
  ASSERT_TRUE(writer->open(/*creates=*/true));
  writer->write(3, "old text");
  writer->write(3, "new");
  enter("2");
  const auto reader = store_->open_history();
  ASSERT_TRUE(reader->open(/*creates=*/false));
  EXPECT_EQ(reader->read(3), "new text");
  EXPECT_EQ(reader->read(2).find_first_not_of('\0'), std::string::npos);
}

TEST_P(StorageConformance, SetsTheTimeStampOnlyOnTouchAndForNewRecords) {
  const std::chrono::hours span(1);
  EXPECT_TRUE(store_->was_touched_within(span));
  home_->shift_time_stamp(-2 * span);
  put("a", {"d"});
  ASSERT_TRUE(store_->try_commit());
  EXPECT_FALSE(store_->was_touched_within(span));
  home_->open(forms_batches())->touch();
  EXPECT_TRUE(store_->was_touched_within(span));
  home_->shift_time_stamp(2 * span);
  EXPECT_FALSE(store_->was_touched_within(span));
  enter("2");
  EXPECT_TRUE(store_->was_touched_within(span));
}

}  // namespace
}  // namespace dexlock::sim::storage_conformance_test
