// What the calls of one host share, as text.
#include "client/host/host_memory.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "client/config/remembered_servers.hpp"
#include "scratch_directory.hpp"

namespace dexlock::host_memory_test {
namespace {

using ::testing::HasSubstr;

SeenLock two_sights() {
  SeenLock seen{.group = "g1", .round = 7};
  for (const char* server : {"aa", "bb"}) {
    seen.sights.push_back({GrantId{{1}, {"op"}},
                           server,
                           {57, {"boot"}, Instant{Nanoseconds(1000), Nanoseconds(900)}}});
  }
  seen.tickets.push_back({ClientId{"c1"}, 36000, Instant{Nanoseconds(800), Nanoseconds(700)}});
  return seen;
}

TEST(SeenLock, IsReadAsWritten) {
  const std::string text = seen_text(two_sights());
  const auto read = parse_seen(text);
  ASSERT_TRUE(read);
  EXPECT_EQ(read->group, "g1");
  EXPECT_EQ(read->round, 7U);
  ASSERT_EQ(read->sights.size(), 2U);
  EXPECT_EQ(read->sights[1].incarnation, "bb");
  EXPECT_EQ(read->sights[1].sighting, two_sights().sights[1].sighting);
  ASSERT_EQ(read->tickets.size(), 1U);
  EXPECT_EQ(read->tickets[0].client, ClientId{"c1"});
  EXPECT_EQ(read->tickets[0].refresh, 36000U);
  EXPECT_EQ(read->tickets[0].since, two_sights().tickets[0].since);
  EXPECT_EQ(seen_text(*read), text);
}

TEST(SeenLock, ReadsNothingFromATornText) {
  const std::string text = seen_text(two_sights());
  for (std::size_t length = 0; length < text.size(); ++length) {
    if (length > 0 && text[length - 1] == '\n') {
      continue;  // whole sights, and each is evidence of its own
    }
    EXPECT_FALSE(parse_seen(text.substr(0, length))) << length;
  }
}

// No clock shows such a reading, and how long ago it was could not be computed.
TEST(SeenLock, ReadsNoInstantAtTheEndOfTheNumbers) {
  const std::string start = "group g round 1\n1 op aa 1 boot ";
  EXPECT_TRUE(parse_seen(start + "4611686018427387904 4611686018427387904\n"));
  EXPECT_FALSE(parse_seen(start + "4611686018427387905 1\n"));
  EXPECT_FALSE(parse_seen(start + "1 9223372036854775807\n"));
}

// Older versions noted under the literal text of remote_path which group it had led to.
TEST(MemoryOfServers, KnowsTheGroupThatTheSameFileLedToBefore) {
  const ScratchDirectory state;
  Config config;
  for (const char* host : {"b", "a"}) {
    config.servers.push_back(
        {.backend = find_backend("ssh"), .shown = host, .user_host = host, .port = {}, .path = {}});
  }
  config.remote_path = {.path = "/srv/locks", .literal = "/srv/locks # ours"};
  for (const char* literal : {"\"/srv/locks\"", "/srv/locks # ours"}) {
    ASSERT_TRUE(HostMemory(state.path(), std::string(literal) + "\na\nb\n")
                    .remember_group(Group{.id = "g1"}));
    const HostMemory memory = memory_of_servers(state.path(), config);
    EXPECT_EQ(memory.group(), "g1") << literal;
    memory.forget_former();
    EXPECT_EQ(memory.group(), std::nullopt);
  }
  const HostMemory memory = memory_of_servers(state.path(), config);
  ASSERT_TRUE(HostMemory(state.path(), "'/srv/locks'\na\nb\n").remember_group(Group{.id = "g1"}));
  ASSERT_TRUE(memory.remember_group(Group{.id = "g2"}));
  EXPECT_EQ(memory.group(), "g2");
}

HostMemory memory_of_database(const ScratchDirectory& scratch, const std::string& parameters) {
  Config config;
  config.servers = {parse_server_entry("postgresql://app@db/" + parameters).value()};
  return memory_of_servers(scratch.path(), config);
}

TEST(DatabaseMemory, DependsOnTheParametersAfterThePasswordButNotOnThePassword) {
  for (const std::string name : {"dbname", "host", "hostaddr", "port", "user", "service"}) {
    const ScratchDirectory scratch;
    ASSERT_TRUE(
        memory_of_database(scratch, "?password=x&" + name + "=1").remember_group({.id = "aa"}));
    EXPECT_EQ(memory_of_database(scratch, "?password=x&" + name + "=2").group(), std::nullopt);
    EXPECT_EQ(memory_of_database(scratch, "?password=y&" + name + "=1").group(), "aa");
    EXPECT_EQ(memory_of_database(scratch, "?" + name + "=1").group(), "aa");
  }
}

TEST(DatabaseMemory, KeepsTheTokensOfOlderVersionsForTheGroupThatAnswers) {
  const ScratchDirectory scratch;
  const HostMemory older = memory_of_database(scratch, "");
  const KnownToken token{.group = "aa", .token = FencingToken{7}};
  ASSERT_TRUE(older.remember_group({.id = "aa"}));
  older.remember_token("job", token);

  const HostMemory same = memory_of_database(scratch, "?password=x&dbname=a");
  EXPECT_EQ(same.seen("job").value_or(SeenLock{}).token, token);
  ASSERT_TRUE(same.remember_group({.id = "aa"}));
  EXPECT_EQ(same.seen("job").value_or(SeenLock{}).token, token);

  const HostMemory other = memory_of_database(scratch, "?password=x&dbname=b");
  EXPECT_EQ(other.group(), std::nullopt);
  ASSERT_TRUE(other.remember_group({.id = "bb"}));
  EXPECT_FALSE(other.seen("job"));
}

}  // namespace
}  // namespace dexlock::host_memory_test
