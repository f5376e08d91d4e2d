#include "server/job_gathering.hpp"

#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/local/connect_pair.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/post.hpp>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "store/embedded_store.hpp"

namespace dexlock::job_gathering_test {
namespace {

namespace asio = boost::asio;

class JobGatheringTest : public ::testing::Test {
 protected:
  void add_later(ConnectionId id) {
    asio::post(loop_, [this, id] { gathering_->add({id, Greet{}}); });
  }

  asio::io_context loop_{1};
  std::vector<std::size_t> turns_;  // how many jobs each had
  std::optional<JobGathering> gathering_{
      std::in_place, [this](auto task) { asio::post(loop_, std::move(task)); },
      [this](const std::vector<StoreJob>& jobs) { turns_.push_back(jobs.size()); }};
};

TEST_F(JobGatheringTest, AddsUpWhatAllReadyHandlersBring) {
  for (ConnectionId id = 1; id <= 10; ++id) {
    add_later(id);
  }
  loop_.run();
  EXPECT_EQ(turns_, std::vector<std::size_t>{10});
  EXPECT_TRUE(gathering_->empty());
}

// As while a turn waits for the disk: what has arrived by then is for the next one, all of it.
TEST_F(JobGatheringTest, ReadsAllThatLiesInTheSocketsBeforeATurn) {
  constexpr std::size_t kConnections = 200;  // more than the loop asks the system for at once
  std::deque<asio::local::stream_protocol::socket> ends;
  std::array<char, 1> byte{};
  for (std::size_t i = 0; i < kConnections; ++i) {
    auto& mine = ends.emplace_back(loop_);
    auto& theirs = ends.emplace_back(loop_);
    asio::local::connect_pair(mine, theirs);
  }
  for (std::size_t i = 0; i < kConnections; ++i) {
    ends[2 * i].async_read_some(asio::buffer(byte), [this, i](const auto& ec, std::size_t) {
      ASSERT_FALSE(ec);
      gathering_->add({i, Greet{}});
    });
  }
  asio::post(loop_, [&] {
    for (std::size_t i = 0; i < kConnections; ++i) {
      ASSERT_EQ(::write(ends[2 * i + 1].native_handle(), "x", 1), 1);
    }
  });
  loop_.run();
  EXPECT_EQ(turns_, std::vector<std::size_t>{kConnections});
}

TEST_F(JobGatheringTest, DoesNotWaitForMoreThanACommitTakes) {
  std::size_t added = 0;
  std::function<void()> add_one = [&] {
    if (++added <= 3 * EmbeddedStore::kItemsMax) {
      gathering_->add({1, Greet{}});
      asio::post(loop_, add_one);  // there is always one more
    }
  };
  asio::post(loop_, add_one);
  loop_.run();
  ASSERT_GE(turns_.size(), 3U);
  EXPECT_LE(turns_.front(), EmbeddedStore::kItemsMax + 1);
}

StoreJob job_of(ConnectionId connection, std::uint32_t id, Request request) {
  return {connection, NumberedRequest{id, KeyRequest{{}, "job", std::move(request)}}};
}

TEST_F(JobGatheringTest, ServesRenewalsAndQuietConnectionsAheadOfABacklog) {
  constexpr std::uint32_t kFlood = 5000;
  std::vector<std::vector<std::uint32_t>> turns;
  gathering_.emplace([this](auto task) { asio::post(loop_, std::move(task)); },
                     [&](const std::vector<StoreJob>& jobs) {
                       auto& ids = turns.emplace_back();
                       for (const StoreJob& job : jobs) {
                         ids.push_back(std::get<NumberedRequest>(job.what).id);
                       }
                       if (turns.size() == 1) {
                         EXPECT_FALSE(gathering_->empty());
                         gathering_->add(job_of(2, kFlood + 1, Read{}));
                         gathering_->add(job_of(1, kFlood + 2, Heartbeat{}));
                         gathering_->add({1, NumberedRequest{kFlood + 3, BriefBeats{}}});
                       }
                     });
  for (std::uint32_t id = 1; id <= kFlood; ++id) {
    gathering_->add(job_of(1, id, Read{}));
  }
  loop_.run();
  ASSERT_EQ(turns.size(), 5U);
  EXPECT_EQ(turns[0].size(), JobGathering::kTurnJobs);
  EXPECT_EQ(std::vector(turns[1].begin(), turns[1].begin() + 3),
            (std::vector{kFlood + 2, kFlood + 3, kFlood + 1}));
  std::uint32_t expected = 1;
  for (const auto& turn : turns) {
    for (const std::uint32_t id : turn) {
      ASSERT_TRUE(id > kFlood || id == expected++);
    }
  }
  EXPECT_EQ(expected, kFlood + 1);
  EXPECT_TRUE(gathering_->empty());
}

TEST_F(JobGatheringTest, TakesALargerTurnToKeepTheBacklogWithinItsLimit) {
  for (std::size_t count = 0; count < JobGathering::kBacklogMax + 3000; ++count) {
    gathering_->add({count % 100, Greet{}});
  }
  loop_.run();
  EXPECT_EQ(turns_.at(0), 3000U);
  EXPECT_EQ(turns_.size(), 1 + JobGathering::kBacklogMax / JobGathering::kTurnJobs);
}

TEST_F(JobGatheringTest, TakesNoTurnAfterItsEnd) {
  add_later(1);
  loop_.run_one();
  gathering_.reset();
  loop_.run();
  EXPECT_TRUE(turns_.empty());
}

}  // namespace
}  // namespace dexlock::job_gathering_test
