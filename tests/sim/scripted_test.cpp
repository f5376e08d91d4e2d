// The simulated runtime, links and servers, driven by scripts.
#include "scripted.hpp"

#include <chrono>
#include <optional>
#include <string>

#include "client/ops/owner_operations.hpp"
#include "protocol/wire/sealed_text.hpp"

namespace dexlock::sim {
namespace {

using namespace std::chrono_literals;

TEST_F(Scripted, AWaiterTakesOverFromAKilledHolderAfterItsTimeout) {
  const auto servers = start_group(3);
  Process& holder = start_process(servers);
  auto held = holder.lease_source().acquire({.name = "a", .timeout = 20s}, {}, {});
  ASSERT_TRUE(held);
  holder.at_end.emplace_back([&] { held->reset(); });
  holder.kill();

  const Nanoseconds killed_at = sim.now();
  const auto next = start_process(servers).lease_source().acquire({.name = "a"}, {}, {});
  ASSERT_TRUE(next);
  EXPECT_EQ((*next)->token(), 2U);
  EXPECT_GT(sim.now() - killed_at, 20s);
  EXPECT_LT(sim.now() - killed_at, 22s);
}

TEST_F(Scripted, ALeaseSurvivesOneHungServerButNotASecondFailure) {
  const auto servers = start_servers(3, ServerType::ssh);
  Process& process = start_process(servers);
  const auto lease = process.lease_source().acquire({.name = "a", .timeout = 10s}, {}, {});
  ASSERT_TRUE(lease);
  servers[0]->set_hung(true);
  advance(5min);
  EXPECT_TRUE((*lease)->holds());
  cut(process.host(), *servers[1]);
  EXPECT_TRUE(advance_until([&] { return !(*lease)->loss().empty(); }, 10s));
}

TEST_F(Scripted, AKilledProcessFreesItsEngineWhileItWaits) {
  const auto servers = start_group(3);
  const auto held = start_process(servers).lease_source().acquire({.name = "a"}, {}, {});
  Process& waiter = start_process(servers);
  const std::weak_ptr<EngineHandle> engine = waiter.lease_source().engine;
  waiter.run(
      [&] { EXPECT_FALSE(waiter.lease_source().acquire({.name = "a"}, {}, waiter.ended())); });
  advance(1s);
  const std::uint64_t requests = sim.counts.of(Seen::requests);
  waiter.kill();
  advance(1ms);
  EXPECT_TRUE(engine.expired());
  // A killed process sends nothing, not even the removal of its ticket.
  EXPECT_EQ(sim.counts.of(Seen::requests), requests);
}

TEST_F(Scripted, ALinkFailsWhenOneTransferExceedsItsQueue) {
  for (const auto type : {ServerType::ssh, ServerType::native}) {
    Process& process = start_process(start_group(1, type));
    bool is_connected = false;
    std::optional<Error> failure;
    const auto link =
        process.make_link(process.host().context().config, 0,
                          {.on_greeting = [&](const LinkGreeting&) { is_connected = true; },
                           .on_down = [&](const Error& why) { failure = why; }},
                          {});
    link->open();
    ASSERT_TRUE(advance_until([&] { return is_connected; }));
    const SealedRecord record{.name = std::string(100, 'n'), .durable = absent_record(Epoch{2})};
    const std::size_t two_megabytes = 2'000'000 / sealed_text({record}).size();
    link->ask(LoadRecords{{"g", "i", Epoch{2}}, {two_megabytes, record}}, [](const Told&) {});
    advance(1s);
    EXPECT_EQ(failure.has_value(), type == ServerType::ssh);
  }
}

TEST_F(Scripted, AHandoverReportsALeaseThatExpiredWhileItsRepliesWereWaiting) {
  Process& process = start_process(start_group(3));
  Host& host = process.host();
  OwnedLock lock{.name = "a",
                 .owner = {},
                 .who = "owner",
                 .state = OwnerState(host.context().paths.state(), "a", "owner")};
  const OneShotOptions options;
  Remarks remarks;
  DrivenEngine engine(process, host.context(), Process::call_options());
  const auto got = engine.run<GetOutcome>([&](Engine& on, auto done) {
    return start_get_lock(on, lock, options, remarks, std::move(done));
  });
  ASSERT_TRUE(got && got->held);

  // The host sleeps as soon as the handover has asked for the queue.
  sim.after(50us, [&] { host.suspend(); });
  sim.after(2 * options.timeout, [&] { host.resume(); });
  const auto handed = engine.run<ChangeOutcome>([&](Engine& on, auto done) {
    return start_handover(on, lock, std::nullopt, std::move(done));
  });
  ASSERT_TRUE(handed);
  EXPECT_FALSE(handed->done);
  EXPECT_TRUE(handed->reason.starts_with("lost: ")) << handed->reason;
}

TEST_F(Scripted, AnEngineRenewsManyLeasesInOneRequest) {
  const LeaseSource source = start_process(start_group(3)).lease_source();
  std::vector<LeasePointer> leases;
  for (int number = 0; number < 20; ++number) {
    leases.push_back(source.acquire({.name = "a" + std::to_string(number)}, {}, {}).value());
  }
  advance(2min);
  EXPECT_GT(sim.counts.of(Seen::brief_beats), 500U);
  for (const LeasePointer& lease : leases) {
    EXPECT_TRUE(lease->holds());
  }
}

}  // namespace
}  // namespace dexlock::sim
