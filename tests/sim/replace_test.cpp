// A request to replace the holder, whose outcome the client learns only after a freeze has ended.
#include "engine/engine_fixture.hpp"

namespace dexlock::sim {
namespace {

using Replace = EngineTest;

TEST_F(Replace, StopsTheHolderIfTheFreezeEndsBeforeTheRequestIsConfirmed) {
  bool is_asked = false;
  hold({.name = "a", .timeout = 60s},
       {.replaceable = true, .on_wanted = [&](const Wanted&) { is_asked = true; }});
  ASSERT_TRUE(amend("a", PutOnHold{"maintenance"}));

  // The request needs both of the running servers, but only one of them receives it.
  servers[2]->stop();
  Process& newer = new_client();
  request(newer, {.name = "a"}, {.replace = true});
  const auto has_request = [&](std::size_t index) {
    return static_cast<bool>(servers[index]->disk().record("a").value().value->newer);
  };
  ASSERT_TRUE(advance_until([&] { return has_request(0) || has_request(1); }));
  Server& other = *servers[has_request(0) ? 1 : 0];
  other.stop();
  cut(newer.host(), other);
  advance(1s);
  other.start();

  // The unfreeze finds the request and completes it.
  ASSERT_TRUE(amend("a", LiftHold{}));
  ASSERT_TRUE(has_request(0) && has_request(1));
  EXPECT_FALSE(is_asked);
  mend(newer.host(), other);
  EXPECT_TRUE(advance_until([&] { return is_asked; }, 30s));
}

}  // namespace
}  // namespace dexlock::sim
