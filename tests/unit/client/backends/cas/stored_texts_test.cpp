// The texts in a compare-and-swap store. The samples must stay readable in every later version.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "base/fields.hpp"
#include "base/random.hpp"
#include "client/backends/cas/rules/cas_root.hpp"
#include "client/backends/cas/rules/origin.hpp"
#include "client/backends/cas/rules/recovery.hpp"
#include "client/backends/cas/rules/registry.hpp"
#include "client/backends/cas/rules/safe_wait.hpp"
#include "client/backends/cas/rules/stored_lock.hpp"
#include "protocol/record/record.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock::stored_texts_test {
namespace {

using namespace std::chrono_literals;

// Kubernetes allows 262,144 bytes for all annotations of an object.
constexpr std::size_t kTextBytesMax = 256'000;

const std::string kRoot = "dex-lock-root-1 k3x9 5f1c active 2 waiting 3 7412 300000";
const std::string kShard =
    "dex-lock-registry-1 2 17 1005 2 0a1b2c3d4e5f6071:2001:35000 ffee001122334455:1006:60000";
const std::string kLock =
    "dex-lock-1 1 9 4 1001 35000 1700000000000 "
    "1;p=1.3.7.8.0;f=1.0.0.0.0;a=1.2.7.8.0;s=closed;v=1;n=2;o=op2;"
    "h=2:ann:op2:x:1:30000:5000:3000:1000:own:ann@web1 "
    "2:57 box=1:bob:x:1:1:4:9000:30000:5000:3000:1000:5.6:bob@web2 "
    "2:1700000000000:-:holding:ann@web1,=1:1690000000000:1690000001000:expired:";

std::string replaced(std::string text, const std::string& part, const std::string& by) {
  return text.replace(text.find(part), part.size(), by);
}

TEST(CasRootText, ReadsAndWritesTheSample) {
  const CasRoot root{.incarnation = "k3x9",
                     .group = "5f1c",
                     .active = true,
                     .generation = 2,
                     .settled = false,
                     .lineage = {3, "7412"},
                     .longest = 5min};
  EXPECT_EQ(parse_root(kRoot), root);
  EXPECT_EQ(root_text(root), kRoot);
  const CasRoot fresh{.incarnation = "k3x9"};
  EXPECT_EQ(parse_root(root_text(fresh)), fresh);
}

TEST(CasRootText, UsesTheSecondFormatOnlyForItsFeatures) {
  const std::string head = replaced(kRoot, "root-1", "root-2");
  CasRoot root = parse_root(kRoot).value();
  root.epoch = Epoch{2048};
  root.lossless = true;
  root.intact = 1;
  root.lowering = {20s, "op7"};
  EXPECT_EQ(root_text(root), head + " 2048 lossless 1 20000 op7");
  EXPECT_EQ(parse_root(root_text(root)), root);
  for (const char* tail : {" 1 lossy 0 0 -", " 0 lossless 0 0 -", " 2 lossy 2 0 -",
                           " 2 maybe 0 0 -", " 2 lossy 0 5 -"}) {
    EXPECT_FALSE(parse_root(head + tail)) << tail;
  }
}

TEST(CasRootText, HasTheThirdFormatFromTheStartOfAnUpgrade) {
  CasRoot root = parse_root(kRoot).value();
  const std::string head = replaced(kRoot, "root-1", "root-3") + " 1 lossy 0 0 -";
  for (const char* upgrade : {"op7", "upgraded"}) {
    root.upgrade = upgrade;
    EXPECT_EQ(root_text(root), head + ' ' + upgrade);
    EXPECT_EQ(parse_root(root_text(root)), root);
  }
  for (const char* tail : {"", " ", " a=b", " upgraded 1"}) {
    EXPECT_FALSE(parse_root(head + tail)) << tail;
  }
}

TEST(CasRootText, HasTheSpansInUseInTheFourthFormat) {
  using State = SpansInUse::State;
  CasRoot root = parse_root(kRoot).value();
  root.upgrade = "upgraded";
  const std::string head = replaced(kRoot, "root-1", "root-4") + " 1 lossy 0 0 - upgraded 30000 ";
  for (const auto& [tail, spans] :
       {std::pair{"growing - 0 1700", SpansInUse{30s, State::growing, "", 0s, 1700ms}},
        {"fixed - 0 1700", {30s, State::fixed, "", 0s, 1700ms}},
        {"announced op7 90000 1700", {30s, State::announced, "op7", 90s, 1700ms}}}) {
    root.spans = spans;
    EXPECT_EQ(root_text(root), head + tail);
    EXPECT_EQ(parse_root(head + tail), root);
  }
  for (const char* tail : {"", "fixed - 0", "open - 0 1700", "fixed op7 0 1700",
                           "announced op7 29999 1700", "fixed - 0 1700 1"}) {
    EXPECT_FALSE(parse_root(head + tail)) << tail;
  }
}

TEST(CasOriginText, ReadsAndWritesTheSample) {
  const std::string sample = "dex-lock-origin-1 16384 617070 16390 7412 3 k3x9 2 4 1700";
  const CasOrigin origin{"k3x9", {3, "7412", 16384, 16390}, "617070", {2, 4, 1700ms}};
  EXPECT_EQ(parse_origin(sample), origin);
  EXPECT_EQ(origin_text(origin), sample);
  for (const auto& [part, by] : {std::pair{"origin-1", "origin-2"},
                                 {"16390", "4294967296"},
                                 {" 2 ", " 4098 "},
                                 {" 1700", ""},
                                 {"1700", "1700 1"}}) {
    EXPECT_FALSE(parse_origin(replaced(sample, part, by))) << part << " -> " << by;
  }
}

TEST(SafeWaitText, ReadsAndWritesTheSample) {
  const std::string sample = "dex-lock-safe-wait-1 60000 3 2";
  const CasRoot root = parse_root(kRoot).value();
  const auto read = [&root](const std::string& text, std::uint32_t timeline = 3) {
    const auto safe = safe_wait_in(root, {.lineage = {timeline},
                                          .safe_wait_version = text.empty() ? "" : "7",
                                          .safe_wait_text = text});
    return safe ? safe_wait_text(*safe) : "refused";
  };
  EXPECT_EQ(read(sample), sample);
  EXPECT_EQ(read(sample, 4), "dex-lock-safe-wait-1 60000 4 0");
  EXPECT_EQ(read(""), "dex-lock-safe-wait-1 300000 3 0");
  EXPECT_EQ(read(replaced(sample, "60000", "300001")), "dex-lock-safe-wait-1 300000 3 2");
  for (const std::string& text : {replaced(sample, "wait-1", "wait-2"), replaced(sample, " 2", ""),
                                  replaced(sample, "60000", "-1")}) {
    EXPECT_EQ(read(text), "refused") << text;
  }
}

TEST(CasRootText, RefusesDamage) {
  for (const auto& [part, by] : {std::pair{"root-1", "root-2"},
                                 {"5f1c", "-"},
                                 {"active", "open"},
                                 {" 2 ", " 0 "},
                                 {" 2 ", " 4098 "},
                                 {"2 waiting", "1 waiting"},
                                 {"waiting", "unknown"},
                                 {" 3 ", " -3 "},
                                 {" 300000", ""},
                                 {"300000", "300000 1"}}) {
    EXPECT_FALSE(parse_root(replaced(kRoot, part, by))) << part << " -> " << by;
  }
}

TEST(CasShardText, ReadsAndWritesTheSample) {
  const auto shard = parse_shard(kShard);
  ASSERT_TRUE(shard);
  EXPECT_EQ(shard->generation, 2U);
  EXPECT_EQ(shard->floor, 1005U);
  EXPECT_EQ(shard->entries.at("0a1b2c3d4e5f6071"), (LockBounds{2001, 35s}));
  EXPECT_EQ(shard_text(*shard), kShard);
  const RegistryPlace place = registry_place("c0a1b2c3d4e5f6071999");
  EXPECT_EQ(place.key, "registry/c");
  EXPECT_EQ(place.entry, "0a1b2c3d4e5f6071");
}

TEST(CasShardText, AClosedShardPassesItsFloorAndTheLaterEntryToALocksOwnKey) {
  const std::string text = replaced(kShard, "registry-1", "registry-2");
  const RegistryShard closed = parse_shard(text).value();
  EXPECT_TRUE(closed.is_closed);
  EXPECT_EQ(shard_text(closed), text);
  const auto own = [&closed](const std::string& entries) {
    return shard_text(own_registry(
        closed, parse_shard("dex-lock-registry-1 2 4 7 " + entries).value(), "0a1b2c3d4e5f6071"));
  };
  const std::string head = "dex-lock-registry-1 2 4 1005 1 0a1b2c3d4e5f6071:";
  EXPECT_EQ(own("0"), head + "2001:35000");
  EXPECT_EQ(own("1 0a1b2c3d4e5f6071:1001:9000"), head + "2001:35000");
  EXPECT_EQ(own("1 0a1b2c3d4e5f6071:2002:9000"), head + "2002:9000");
  EXPECT_EQ(registry_place_of_lock("user:7").own_key, "entry/757365723a37");
}

TEST(CasShardText, RefusesDamage) {
  for (const auto& [part, by] : {std::pair{"registry-1", "registry-3"},
                                 {"-1 2 ", "-1 0 "},
                                 {"1005 2", "1005 3"},
                                 {"1005", "1099511627776"},
                                 {":2001", ""},
                                 {":35000", ":x"},
                                 {" ffee001122334455:1006:60000", ""},
                                 {"ffee001122334455", "0a1b2c3d4e5f6071"}}) {
    EXPECT_FALSE(parse_shard(replaced(kShard, part, by))) << part << " -> " << by;
  }
}

TEST(CasShardText, ADamagedDestinationLeavesALockMovedAndReadable) {
  const auto shard = parse_shard("dex-lock-registry-1 1 3 0 2 0a1b:1001:4294000002 to-" +
                                 std::string(kNoteBytesMax, 'x') + ":0:4294000002");
  const auto lock =
      parse_stored_lock(stored_lock_text(lock_without_key({}, shard.value(), "0a1b")));
  ASSERT_TRUE(lock);
  EXPECT_EQ(lock->durable.value->gate.state, GateState::moved);
}

TEST(CasShardText, FitsIntoAnObjectWhenItIsFull) {
  RegistryShard shard{kGenerationMax, INT64_MAX, kTokenCountMax, {}};
  const LockBounds largest{kTokenCountMax, std::chrono::milliseconds(2 * kSmallNumberMax)};
  for (std::size_t at = 0; at < kShardEntriesMax; ++at) {
    shard.entries[std::to_string(1'000'000'000'000'000 + at)] = largest;
  }
  const std::string text = shard_text(shard);
  EXPECT_LT(text.size(), kTextBytesMax);
  EXPECT_TRUE(parse_shard(text));
}

TEST(CasLockText, ReadsAndWritesTheSample) {
  const auto lock = parse_stored_lock(kLock);
  ASSERT_TRUE(lock);
  EXPECT_EQ(lock->registered, (LockBounds{1001, 35s}));
  EXPECT_EQ(lock->durable.value->holders.at(0).who, "ann@web1");
  EXPECT_EQ(lock->beats.find(FencingToken{2})->second, 57U);
  EXPECT_EQ(lock->queue.at(0).mailbox, "box");
  EXPECT_EQ(lock->queue.at(0).ticket.who, "bob@web2");
  EXPECT_EQ(lock->history.holds().at(1).who, "ann@web1");
  EXPECT_EQ(stored_lock_text(*lock), kLock);
  EXPECT_EQ(kPlaceholderText, "dex-lock-placeholder-1");
}

TEST(CasLockText, RefusesDamage) {
  for (const auto& [part, by] : {std::pair{"lock-1", "lock-2"},
                                 {"-1 1 ", "-1 0 "},
                                 {" 1001", " x"},
                                 {"n=2", "n=x"},
                                 {"2:57", "2:"},
                                 {"box=", ""},
                                 {"box=", "B/x="},
                                 {":bob@web2", ""},
                                 {",=", " ="}}) {
    EXPECT_FALSE(parse_stored_lock(replaced(kLock, part, by))) << part << " -> " << by;
  }
  for (std::size_t size = 0; size <= kLock.rfind(' '); ++size) {
    EXPECT_FALSE(parse_stored_lock(kLock.substr(0, size))) << size;
  }
}

TEST(CasLockText, KeepsSeparatorsInTheNamesOfClients) {
  StoredLock lock = parse_stored_lock(kLock).value();
  std::vector<PastHold> holds = lock.history.holds();
  lock.queue[0].ticket.who = holds[0].who = "a b,c=d:=";
  holds[1].who = "=";
  lock.history = StoredHistory(holds);
  const auto again = parse_stored_lock(stored_lock_text(lock));
  ASSERT_TRUE(again);
  EXPECT_EQ(again->queue.at(0).ticket.who, "a b,c=d:=");
  EXPECT_EQ(again->history.holds(), holds);
}

// This compares it with a plain list, through gaps in the tokens, overlaps and steps of the clock.
TEST(CasHistory, KeepsTheLatestHoldsExactly) {
  Random random(1);
  StoredHistory history;
  std::vector<PastHold> expected;
  std::chrono::milliseconds now(1'700'000'000'000);
  const auto tick = [&] { return now += std::chrono::milliseconds(random.below(40)) - 3ms; };
  for (std::uint64_t token = 1; token < 2000; token += random.below(10) == 0 ? 5U : 1U) {
    const PastHold hold{
        .token = FencingToken{token}, .from = tick(), .who = random.below(8) == 0 ? "" : "ann"};
    history.add(hold);
    expected.insert(expected.begin(), hold);
    expected.resize(std::min(expected.size(), kPastHoldsMax));
    PastHold& ended = expected[random.below(6) == 0 ? random.below(expected.size()) : 0];
    const Holder holder{.token = ended.token};
    const auto how = random.below(8) == 0 ? EndKind::expired : EndKind::released;
    Record after{.last = Departed{.token = ended.token, .how = how}};
    if (random.below(4) == 0) {
      after.last_run = LastJob{
          ended.token.value,
          {.exit_status = 3, .started = std::chrono::sys_time<WallTime>(now), .host = "a,b:c"},
          {}};
    }
    ended.outcome = stored_outcome(holder, after);
    ended.to = tick();
    ended.state = how_ended(holder, after);
    history.end(holder, after, *ended.to);
    std::string text;
    history.append_to(text);
    ASSERT_EQ(StoredHistory::parse(text).holds(), expected) << text;
  }
}

TEST(CasHistory, StopsAtAnUnreadableEntry) {
  for (const std::string bad : {"", "+", "x+1", "1+900", "900+1", "=1:2", "1+1+1"}) {
    const auto history = StoredHistory::parse("9:100:-:holding:ann,10+20," + bad + ",1+1");
    ASSERT_EQ(history.holds().size(), 2U) << bad;
    EXPECT_EQ(history.holds()[1],
              (PastHold{FencingToken{8}, 70ms, 90ms, HoldState::released, "ann"}));
  }
}

TEST(CasLockText, FitsIntoAnObjectWithAFullQueue) {
  constexpr auto kMost = static_cast<std::uint32_t>(kSmallNumberMax);
  constexpr std::chrono::milliseconds kLongest(kSmallNumberMax);
  constexpr std::uint32_t kProposer = (1U << 30U) - 1;
  const std::string id(kIdBytesMax, 'c');
  StoredLock lock = parse_stored_lock(kLock).value();
  const Ticket ticket{.number = kMost,
                      .claim = {ClientId{id}, Mode::semaphore, kMost, kMost},
                      .terms = {kLongest, kLongest, kLongest, kDriftPpmMax},
                      .refresh = kMost,
                      .ttl = kLongest,
                      .proposer = {kProposer, kProposer},
                      .who = std::string(kWhoBytesMax, 'w')};
  lock.queue.assign(kCasQueueMax, {ticket, id});
  for (std::size_t at = 0; at < kPastHoldsMax; ++at) {
    PastHold hold = lock.history.holds().back();
    hold.who = std::string(kWhoBytesMax, at % 2 == 0 ? 'a' : 'b');
    hold.outcome = JobOutcome{255, false, std::chrono::sys_time<WallTime>(kWallTimeMax),
                              kWallTimeMax, std::string(kHostBytesMax, 'h')};
    lock.history.add(hold);
  }
  for (std::uint64_t at = 0; at < kHoldersMax; ++at) {
    lock.beats[FencingToken{kTokenCountMax - at}] = kMost;
  }
  const std::string text = stored_lock_text(lock);
  // The adapter also stores the names of the holders, which are shorter than the record.
  EXPECT_LT(text.size() + 2 * kRecordBytesMax, kTextBytesMax);
  lock.beats.clear();
  EXPECT_TRUE(parse_stored_lock(stored_lock_text(lock)));
  lock.queue.push_back(lock.queue.back());
  EXPECT_FALSE(parse_stored_lock(stored_lock_text(lock)));
}

// The count of grants gains seven digits in the second generation.
TEST(CasLockText, AFullSemaphoreStaysReadableAfterALosslessFailover) {
  StoredLock lock = parse_stored_lock(kLock).value();
  Record record = lock.durable.value;
  record.capacity = 64;
  record.holders[0].mode = Mode::semaphore;
  record.holders[0].who = std::string(kWhoBytesMax, 'w');
  while (record_text(record).size() < kRecordBytesMax - 1000) {
    record.holders.push_back(record.holders[0]);
    record.holders.back().token = FencingToken{++record.count};
  }
  while (record_text(record).size() < kRecordBytesMax) {
    record.data += 'd';
  }
  lock.durable.value = record;
  ASSERT_TRUE(parse_stored_lock(stored_lock_text(lock)));

  const CasRoot root{.generation = 2, .lossless = true, .intact = 1};
  const auto converted = parse_stored_lock(stored_lock_text(lock_in(root, lock)));
  ASSERT_TRUE(converted);
  EXPECT_EQ(converted->durable.value->holders.size(), record.holders.size());
  EXPECT_EQ(converted->durable.value->data, record.data);
}

}  // namespace
}  // namespace dexlock::stored_texts_test
