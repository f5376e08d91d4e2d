#include <gmock/gmock.h>

#include "client/backends/cas/rules/registry.hpp"
#include "client/engine/engine_handle.hpp"
#include "client/ops/archived_keys.hpp"
#include "protocol/record/older_keys.hpp"
#include "scripted.hpp"
#include "sim/cas/simulated_cas_store.hpp"

namespace dexlock::sim::finished_keys_cas_test {
namespace {

using namespace std::chrono_literals;

class KeysAtTheNameLimit : public Scripted {
 protected:
  void SetUp() override { route_cas_links(sim, server); }

  CasServer server{sim};
  Host& host = sim.add_host({"postgresql://app@db/app"});
};

TEST_F(KeysAtTheNameLimit, CauseAnErrorInsteadOfARepetition) {
  const auto fill = [](Record record, const ReleaseSpec& as) {
    std::vector<std::string> hashes;
    while (hashes.size() < kOlderKeysFull) {
      hashes.push_back(job_key_hash("order-" + std::to_string(hashes.size())));
    }
    set_older_keys(record, hashes);
    record.op = as.op;
    return Change::write(std::move(record));
  };
  DrivenEngine engine(start_process(host), host.context(), Process::call_options());
  ASSERT_TRUE(write_records(engine, {{"mail", fill}}));
  for (const std::string& key : shard_keys()) {
    const auto stored = server.read(key);
    RegistryShard names = parse_shard(stored.text).value_or(RegistryShard());
    while (names.entries.size() < kShardEntriesMax) {
      names.entries[std::to_string(names.entries.size())];
    }
    ASSERT_TRUE(server.write({key, stored.version, {}, shard_text(names)}));
  }
  const auto acquire = [this](const std::string& key) {
    return start_process(host).lease_source().acquire({.name = "mail"}, {.once = key}, {});
  };
  const auto refused = acquire("new");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::store_full);
  EXPECT_THAT(refused.error().text, testing::HasSubstr("dex-lock prune mail --done-keys"));
  EXPECT_EQ(acquire("order-271").error().code, Errc::done_already);
  EXPECT_TRUE(acquire(""));
}

}  // namespace
}  // namespace dexlock::sim::finished_keys_cas_test
