#include <gtest/gtest.h>

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <future>
#include <memory>
#include <string>

#include "client/admin/inspection.hpp"
#include "client/engine/cluster.hpp"
#include "scratch_directory.hpp"

namespace dexlock {
namespace {

// Returns the configuration of a store that has entered its second epoch but has not begun it.
Config half_changed_store(const ScratchDirectory& scratch) {
  Config config;
  config.servers = *parse_servers("list", "dir:" + (scratch.path() / "store").native());
  boost::asio::io_context loop;
  Cluster cluster(loop, {.config = config, .remembered_group = {}},
                  {.on_ready = [] {}, .on_fatal = [](const Error&) {}, .on_change = [](auto) {}});
  cluster.open();
  while (!cluster.group()) {
    loop.restart();
    loop.run_one_for(std::chrono::seconds(1));
  }
  Group next = *cluster.group();
  next.epoch = Epoch{2};
  next.addresses = next.before = {config.servers.front().shown};
  Inspection store(config, std::nullopt,
                   {.answer = std::chrono::minutes(3), .connect = std::chrono::minutes(3)});
  store.connect();
  store.change_group(0, {.kind = GroupStep::Kind::enter, .group = next},
                     [](const Result<Group>& entered) { EXPECT_TRUE(entered); });
  store.settle();
  return config;
}

TEST(ClusterCompletion, StartsTheNextAttemptOnlyWhenThePreviousOneHasEnded) {
  const ScratchDirectory scratch;
  const auto attempts = std::make_shared<std::atomic<int>>();
  std::promise<void> finish;
  ClusterOptions options{.config = half_changed_store(scratch), .remembered_group = {}};
  options.complete_change = [attempts, finished = finish.get_future().share()](auto&&...) {
    ++*attempts;
    finished.wait();
  };
  boost::asio::io_context loop;
  Cluster cluster(loop, options,
                  {.on_ready = [] {}, .on_fatal = [](const Error&) {}, .on_change = [](auto) {}});
  cluster.open();
  const auto run_until = [&](int count, std::chrono::milliseconds limit) {
    const auto end = std::chrono::steady_clock::now() + limit;
    while (*attempts < count && std::chrono::steady_clock::now() < end) {
      loop.restart();
      loop.run_for(std::chrono::milliseconds(10));
    }
    return attempts->load();
  };
  ASSERT_EQ(run_until(1, std::chrono::minutes(3)), 1);
  // This is longer than the longest pause between two attempts.
  EXPECT_EQ(run_until(2, std::chrono::seconds(16)), 1);
  finish.set_value();
  EXPECT_GE(run_until(2, std::chrono::minutes(3)), 2);
}

}  // namespace
}  // namespace dexlock
