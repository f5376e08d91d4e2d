// Hosts that have their own name for a server, and that keep their list after a membership change.
#include <chrono>
#include <vector>

#include "client/ops/membership_change.hpp"
#include "scripted.hpp"
#include "sim/users/reconfigurer.hpp"

namespace dexlock::sim {
namespace {

class OwnNames : public Scripted {
 protected:
  void expect_lease(Host& host) {
    LeaseOptions options{.name = "a"};
    options.wait = std::chrono::seconds(60);
    const auto lease = start_process(host).lease_source().acquire(options, {}, {});
    ASSERT_TRUE(lease) << lease.error().text;
    EXPECT_TRUE((*lease)->release(std::chrono::seconds(5)));
  }
};

TEST_F(OwnNames, AHostCompletesAChangeThroughItsOwnNameForARetiredMember) {
  Server& retired = *start_group(1).front();
  Server& joining = *start_servers(1).front();
  const Group next{.id = retired.identity().proposed->id,
                   .epoch = Epoch{2},
                   .members = {joining.identity().incarnation},
                   .addresses = {joining.address()},
                   .before = {retired.address()}};
  Process& process = start_process(std::vector{&joining});
  OperationHandle change =
      start_membership_change(process, process.host().context().config, next,
                              {.decided_here = true}, [](const Result<ChangeReport>&) {});
  ASSERT_TRUE(advance_until([&] { return retired.identity().sealed.has_value(); }));
  change.reset();

  Host& host = sim.add_host({retired.add_address("other")});
  host.unreachable.insert(retired.address());
  expect_lease(host);
}

TEST_F(OwnNames, AHostUsesASavedListThatNamesOneMemberTwice) {
  const auto first = start_group(3);
  const std::vector<Server*> second{first[0], first[1], start_servers(1).front()};
  ASSERT_TRUE(run_reconfigure(start_process(second), first, second, true));

  const auto own_name = first[0]->add_address("other");
  Host& host = sim.add_host({own_name, first[1]->address(), first[2]->address()});
  Group saved = *first[0]->identity().proposed;
  saved.addresses = {first[0]->address(), own_name, first[1]->address()};
  ASSERT_TRUE(host.context().memory.remember_group(saved, true));
  expect_lease(host);
}

// The listed name may begin to work just after the client has found the member at another address.
TEST_F(OwnNames, AMemberThatAnswersAtTwoAddressesIsStillUsedAfterItReconnects) {
  const auto first = start_group(3);
  const std::vector<Server*> servers{first[0], start_servers(1).front(), first[2]};
  ASSERT_TRUE(run_reconfigure(start_process(servers), first, servers, true));
  const auto own_name = servers[2]->add_address("other");
  servers[0]->set_hung(true);
  LeaseOptions options{.name = "a"};
  options.wait = std::chrono::seconds(60);
  for (int attempt = 0; attempt < 20; ++attempt) {  // The two greetings arrive in either order.
    Host& host = sim.add_host({servers[0]->address(), servers[1]->address(), own_name});
    Process& process = start_process(host);
    servers[2]->set_hung(true);
    Timer repair(process, [&] { servers[2]->set_hung(false); });
    repair.set(process.steady_now() + std::chrono::seconds(2));
    for (int round = 0; round < 2; ++round) {
      const auto lease = process.lease_source().acquire(options, {}, {});
      ASSERT_TRUE(lease) << lease.error().text;
      EXPECT_TRUE((*lease)->release(std::chrono::seconds(5)));
      advance(std::chrono::seconds(20));
      servers[2]->reset_connections();
    }
    process.exit();
  }
}

}  // namespace
}  // namespace dexlock::sim
