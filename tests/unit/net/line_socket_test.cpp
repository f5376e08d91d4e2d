#include "net/line_socket.hpp"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <boost/asio/io_context.hpp>
#include <vector>

#include "net/socket_ring.hpp"
#include "os/platform/events.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock::line_socket_test {
namespace {

enum class By { reactor, ring };

// One end is a LineSocket. The other is a bare one that shows what each send carried, as the
// socket keeps the bounds between them.
class LineSocketTest : public ::testing::TestWithParam<By> {
 protected:
  void SetUp() override {
    if (GetParam() == By::ring) {
      if (const auto begun = SocketRing::of(loop_).begin(); !begun) {
        GTEST_SKIP() << "no io_uring here: " << begun.error().text;
      }
    }
    std::array<int, 2> ends{};
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()), 0);
    peer_.reset(ends[0]);
    using Protocol = boost::asio::generic::stream_protocol;
    socket_ = LineSocket::adopt(loop_, Protocol::socket(loop_, Protocol(AF_UNIX, 0), ends[1]), {},
                                {.on_open = [this] { open_ = true; },
                                 .on_line = [this](std::string_view line) { on_line(line); },
                                 .on_sent = [this] { ++sent_; },
                                 .on_end = [this](const auto&) { ended_ = true; }});
    turn();
    ASSERT_TRUE(open_);
  }

  // All that is there to do.
  void turn() {
    loop_.restart();
    loop_.poll();
  }

  void on_line(std::string_view line) {
    ++lines_;
    EXPECT_FALSE(ended_);
    socket_->write("heard " + std::string(line.substr(0, 9)) + '\n');
  }

  // Empty where nothing more has been sent.
  std::string next_send() {
    std::array<char, 256> bytes{};
    const ssize_t got = ::recv(peer_.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    return {bytes.data(), got > 0 ? static_cast<std::size_t>(got) : 0};
  }

  void say(std::string_view text) {
    ASSERT_EQ(::send(peer_.get(), text.data(), text.size(), 0), static_cast<ssize_t>(text.size()));
  }

  boost::asio::io_context loop_{1};
  UniqueFd peer_;
  std::unique_ptr<LineSocket> socket_;
  bool open_ = false;
  bool ended_ = false;
  int sent_ = 0;
  int lines_ = 0;
};

TEST_P(LineSocketTest, SendsWhatOneTurnOfTheLoopHasWrittenAtOnce) {
  socket_->write("a\n");
  socket_->write("b\n");
  EXPECT_EQ(socket_->unsent(), 4U);
  EXPECT_EQ(sent_, 0) << "called back from inside a call";
  turn();
  EXPECT_EQ(socket_->unsent(), 0U);
  EXPECT_EQ(sent_, 1);
  EXPECT_EQ(next_send(), "a\nb\n");
  EXPECT_EQ(next_send(), "");
  say("1\n2\n");
  turn();
  EXPECT_EQ(next_send(), "heard 1\nheard 2\n");
  EXPECT_EQ(next_send(), "");
}

TEST_P(LineSocketTest, SendsWhatWasWrittenBeforeItIsStopped) {
  socket_->write("a\n");
  socket_->stop();
  EXPECT_EQ(next_send(), "a\n");
  turn();
  EXPECT_EQ(sent_, 0) << "called back after stop()";
}

TEST_P(LineSocketTest, SendsWhatWasWrittenBeforeThePeerHasFinished) {
  say("1\n");
  ASSERT_EQ(::shutdown(peer_.get(), SHUT_WR), 0);
  turn();
  EXPECT_TRUE(ended_);
  EXPECT_EQ(next_send(), "heard 1\n");
}

TEST_P(LineSocketTest, SendsTheRestWhenThePeerReadsOn) {
  std::string written;
  const auto write = [&](const std::string& line) {
    written += line;
    socket_->write(line);
    turn();
  };
  while (socket_->unsent() == 0) {
    write(std::string(199, 'x') + '\n');
  }
  write("last\n");
  std::string heard;
  while (heard.size() < written.size()) {
    const std::string more = next_send();
    ASSERT_FALSE(more.empty());
    heard += more;
    turn();
  }
  EXPECT_EQ(heard, written);
  EXPECT_EQ(socket_->unsent(), 0U);
}

TEST_P(LineSocketTest, EndsOnceWhenThePeerLeavesWithMuchUnsent) {
  while (socket_->unsent() < 10'000) {
    socket_->write(std::string(199, 'x') + '\n');
    turn();
  }
  peer_.reset();
  turn();
  EXPECT_TRUE(ended_);
}

TEST_P(LineSocketTest, MakesThePeerWaitWhileHeld) {
  constexpr int kLines = 20'000;  // of 1 kB
  const std::string line = std::string(999, 'x') + '\n';
  socket_->hold_reading(true);
  int said = 0;
  const auto say_on = [&] {
    while (said<kLines&& ::send(peer_.get(), line.data(), line.size(),
                                MSG_DONTWAIT | MSG_NOSIGNAL)> 0) {
      ++said;
    }
  };
  for (int before = -1; said != before; turn()) {
    before = said;
    say_on();
  }
  EXPECT_LT(said, 3'000);
  EXPECT_EQ(lines_, 0);
  socket_->hold_reading(false);
  while (said < kLines) {
    turn();
    while (!next_send().empty()) {
    }
    const int before = said;
    say_on();
    ASSERT_GT(said, before);
  }
  turn();
  EXPECT_EQ(lines_, kLines);
}

TEST_P(LineSocketTest, TellsWhatWasHeldBeforeTheEnd) {
  socket_->hold_reading(true);
  say("1\n2\n");
  peer_.reset();
  turn();
  EXPECT_FALSE(ended_);
  socket_->hold_reading(false);
  turn();
  EXPECT_EQ(lines_, 2);
  EXPECT_TRUE(ended_);
}

INSTANTIATE_TEST_SUITE_P(By, LineSocketTest, ::testing::Values(By::reactor, By::ring),
                         [](const auto& one) {
                           return one.param == By::ring ? "Ring" : "Reactor";
                         });

// The reactor gets one event for everything that arrives between two turns of the loop. The
// parameter is the length of a line, and lies around the sizes at which a read is split or full.
class OneTcpEventTest : public ::testing::TestWithParam<std::size_t> {
 protected:
  using Received = std::vector<std::string>;

  void SetUp() override {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    auto* const name = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof(address);
    const UniqueFd listener(::socket(AF_INET, SOCK_STREAM, 0));
    ASSERT_EQ(::bind(listener.get(), name, size), 0);
    ASSERT_EQ(::listen(listener.get(), 1), 0);
    ASSERT_EQ(::getsockname(listener.get(), name, &size), 0);
    peer_.reset(::socket(AF_INET, SOCK_STREAM, 0));
    ASSERT_EQ(::connect(peer_.get(), name, size), 0);
    own_ = ::accept(listener.get(), nullptr, nullptr);
    socket_ = LineSocket::adopt(
        loop_, {loop_, boost::asio::generic::stream_protocol(AF_INET, IPPROTO_TCP), own_}, {},
        {.on_line = [this](std::string_view line) { received_.emplace_back(line); },
         .on_end =
             [this](const auto& error) {
               received_.push_back(error && !error->text.empty() ? error->text : "end");
             }});
    turn();
  }

  void turn() {
    loop_.restart();
    loop_.poll();
  }

  // Returns when the line has arrived.
  void say_line() {
    ASSERT_EQ(::send(peer_.get(), (line_ + '\n').data(), GetParam(), 0), std::ssize(line_) + 1);
    pollfd own{.fd = own_, .events = POLLIN, .revents = 0};
    ASSERT_EQ(::poll(&own, 1, 10'000), 1);
  }

  // Returns when the peer's end or reset has arrived.
  void close_peer() {
    peer_.reset();
    pollfd own{.fd = own_, .events = hang_up_event(), .revents = 0};
    ASSERT_EQ(::poll(&own, 1, 10'000), 1);
  }

  const std::string line_ = std::string(GetParam() - 2, 'x') + 'y';
  boost::asio::io_context loop_{1};
  UniqueFd peer_;
  int own_ = -1;
  std::unique_ptr<LineSocket> socket_;
  Received received_;
};

TEST_P(OneTcpEventTest, ReportsTheEndThatArrivesWithALine) {
  say_line();
  close_peer();
  turn();
  EXPECT_EQ(received_, (Received{line_, "end"}));
}

TEST_P(OneTcpEventTest, ReportsALineAndTheResetThatArrivesWithIt) {
  const linger resets{.l_onoff = 1, .l_linger = 0};
  ASSERT_EQ(::setsockopt(peer_.get(), SOL_SOCKET, SO_LINGER, &resets, sizeof(resets)), 0);
  say_line();
  close_peer();
  turn();
  EXPECT_EQ(received_, (Received{line_, "end"}));
}

TEST_P(OneTcpEventTest, ReportsWhatArrivesWhileNoReadIsPending) {
  socket_->hold_reading(true);
  say_line();
  turn();
  say_line();
  close_peer();
  turn();
  socket_->hold_reading(false);
  turn();
  EXPECT_EQ(received_, (Received{line_, line_, "end"}));
}

INSTANTIATE_TEST_SUITE_P(Bytes, OneTcpEventTest, ::testing::Values(2, 1024, 1025, 2048, 2049));

}  // namespace
}  // namespace dexlock::line_socket_test
