#include "client/ops/quiet_holders.hpp"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace dexlock::quiet_holders_test {
namespace {

std::optional<State> shown(Beats beats) {
  State state;
  state.beats = std::move(beats);
  return state;
}

TEST(ShowLife, IsALaterHeartbeatOfAHolderOnOneServer) {
  const FencingToken holder{7};
  const FencingToken former{6};
  Record record;
  record.holders.emplace_back();
  record.holders.front().token = holder;
  const std::vector before{shown({{holder, 10}, {former, 5}}), shown({}), std::optional<State>()};

  EXPECT_FALSE(show_life(record, before, before));
  EXPECT_FALSE(show_life(record, before, {shown({{holder, 10}, {former, 9}}), shown({}), {}}));
  EXPECT_FALSE(show_life(record, before, {{}, {}, shown({{holder, 11}})})) << "not known before";
  EXPECT_FALSE(show_life(record, before, {shown({}), shown({}), {}})) << "restarted";
  EXPECT_TRUE(show_life(record, before, {shown({{holder, 11}}), shown({}), {}}));
  EXPECT_TRUE(show_life(record, before, {{}, shown({{holder, 10}}), {}}));
}

TEST(ShowLife, NeedsEveryHolderOfASemaphore) {
  const FencingToken first{7};
  const FencingToken second{8};
  Record record;
  record.holders = {Holder{.token = first, .mode = Mode::semaphore},
                    Holder{.token = second, .mode = Mode::semaphore}};
  const std::vector before{shown({{first, 10}, {second, 10}})};

  EXPECT_FALSE(show_life(record, before, {shown({{first, 11}, {second, 10}})}));
  EXPECT_TRUE(show_life(record, before, {shown({{first, 11}, {second, 11}})}));
}

}  // namespace
}  // namespace dexlock::quiet_holders_test
