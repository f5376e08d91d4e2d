#include <gtest/gtest.h>

#include <array>
#include <thread>

#include "dexlock/inspection.hpp"
#include "dexlock/lease.hpp"
#include "served_place.hpp"
#include "slow_line.hpp"

namespace dexlock::inspector_test {
namespace {

using namespace std::chrono_literals;

TEST(InspectorTest, IsUsedByOneThreadAfterTheOther) {
  constexpr int kServers = 15;
  const ServedPlace place(kServers);
  const auto inspector = Inspector::open({});
  ASSERT_TRUE(inspector) << inspector.error().text;
  EXPECT_EQ((*inspector)->servers().reachable(), kServers);
  std::thread([&] { EXPECT_EQ((*inspector)->servers().reachable(), kServers); }).join();
  EXPECT_EQ((*inspector)->servers().reachable(), kServers);
}

// All but the first greet a little later than a live look waits for that.
TEST(InspectorTest, OnlyServersThatWereAskedMakeAMajority) {
  const ServedPlace place;
  ScratchDirectory scratch;
  const auto configure = [&](const std::string& name, const std::array<std::string, 3>& sockets) {
    const auto file =
        scratch.write(name + "/lock_servers",
                      "unix:" + sockets[0] + " unix:" + sockets[1] + " unix:" + sockets[2]);
    ::setenv("DEXLOCK_CONF", file.parent_path().c_str(), 1);
  };
  const auto take = [](const std::string& name) {
    const auto lease = Lease::acquire({.name = name, .wait = 60s});
    ASSERT_TRUE(lease) << lease.error().text;
  };
  take("first");  // forms the group
  configure("without", {scratch.path() / "none", place.socket(2), place.socket(3)});
  take("later");
  const std::array<std::string, 3> sockets{scratch.path() / "line1", scratch.path() / "line2",
                                           scratch.path() / "line3"};
  const SlowLine first(sockets[0], place.socket(1), 150ms);
  const SlowLine second(sockets[1], place.socket(2), 250ms);
  const SlowLine third(sockets[2], place.socket(3), 250ms);
  configure("slow", sockets);
  const auto inspector = Inspector::open({.live = true});
  ASSERT_TRUE(inspector) << inspector.error().text;
  for (bool all = false; !all;) {
    const auto sight = (*inspector)->locks("*");
    ASSERT_TRUE(sight) << sight.error().text;
    all = sight->locks.size() == 2;
    EXPECT_TRUE(all || !sight->servers.has_majority());
  }
}

TEST(InspectorTest, ALiveLookWaitsLongerForALoginThanForAnAnswer) {
  const ServedPlace place(1);
  ASSERT_TRUE(Lease::acquire({.name = "first", .wait = 60s}));  // forms the group
  ScratchDirectory scratch;
  const std::string socket = scratch.path() / "line";
  const SlowLine line(socket, place.socket(1), 0ms, 1500ms);
  const auto file = scratch.write("slow/lock_servers", "unix:" + socket);
  ::setenv("DEXLOCK_CONF", file.parent_path().c_str(), 1);
  const auto inspector = Inspector::open({.patience = 500ms, .live = true});
  ASSERT_TRUE(inspector) << inspector.error().text;
  const auto until = std::chrono::steady_clock::now() + 60s;
  bool seen = false;
  while (!seen && std::chrono::steady_clock::now() < until) {
    const auto sight = (*inspector)->locks("*");
    ASSERT_TRUE(sight) << sight.error().text;
    seen = sight->locks.size() == 1 && sight->servers.has_majority();
  }
  EXPECT_TRUE(seen);
}

}  // namespace
}  // namespace dexlock::inspector_test
