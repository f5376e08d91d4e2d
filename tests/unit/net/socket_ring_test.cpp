#include "net/socket_ring.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>
#include <thread>

#include "net/line_socket.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock::socket_ring_test {
namespace {

using Protocol = boost::asio::generic::stream_protocol;

// A connection that answers each line with the same, and its peer.
struct Echo {
  explicit Echo(boost::asio::io_context& loop) {
    std::array<int, 2> ends{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()), 0);
    peer.reset(ends[0]);
    socket = LineSocket::adopt(
        loop, Protocol::socket(loop, Protocol(AF_UNIX, 0), ends[1]), {},
        {.on_open = {},
         .on_line = [this](std::string_view line) { socket->write(std::string(line) + '\n'); },
         .on_sent = {},
         .on_end = [this](const auto& why) { ended = why ? why->text : "closed"; }});
  }

  void say(std::string_view text) const {
    ASSERT_EQ(::send(peer.get(), text.data(), text.size(), MSG_NOSIGNAL),
              static_cast<ssize_t>(text.size()));
  }

  [[nodiscard]] std::string heard() const {
    std::string all;
    std::array<char, 64 * 1024> bytes{};
    for (ssize_t got = 0;
         (got = ::recv(peer.get(), bytes.data(), bytes.size(), MSG_DONTWAIT)) > 0;) {
      all.append(bytes.data(), static_cast<std::size_t>(got));
    }
    return all;
  }

  UniqueFd peer;
  std::unique_ptr<LineSocket> socket;
  std::string ended;
};

// The descriptors of this process that are rings.
std::vector<int> rings() {
  std::vector<int> found;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    std::error_code gone;
    if (std::filesystem::read_symlink(entry, gone) == "anon_inode:[io_uring]") {
      found.push_back(std::stoi(entry.path().filename()));
    }
  }
  return found;
}

// Puts something else in their place.
void break_rings() {
  for (const int fd : rings()) {
    const int nothing = ::memfd_create("nothing", MFD_CLOEXEC);
    ASSERT_EQ(::dup3(nothing, fd, O_CLOEXEC), fd);
    ::close(nothing);
  }
}

class SocketRingTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (const auto begun = SocketRing::of(loop_).begin(); !begun) {
      GTEST_SKIP() << "no io_uring here: " << begun.error().text;
    }
  }

  // All that is there to do.
  void turn() {
    loop_.restart();
    loop_.poll();
  }

  boost::asio::io_context loop_{1};
};

TEST_F(SocketRingTest, ServesMoreAtOnceThanItHasBuffers) {
  std::vector<std::unique_ptr<Echo>> all;
  for (int i = 0; i < 400; ++i) {
    all.push_back(std::make_unique<Echo>(loop_));
  }
  turn();
  const std::string line = std::string(9'999, 'x') + '\n';  // five buffers
  for (const auto& one : all) {
    one->say(line);
  }
  turn();
  for (const auto& one : all) {
    ASSERT_EQ(one->heard(), line);
  }
}

TEST_F(SocketRingTest, EndsWithTheLoopWhateverIsUnderWay) {
  auto loop = std::make_unique<boost::asio::io_context>(1);
  ASSERT_TRUE(SocketRing::of(*loop).begin());
  Echo one(*loop);
  Echo other(*loop);
  loop->poll();
  one.socket->write(std::string(4'000'000, 'x'));
  loop->poll();
  EXPECT_GT(one.socket->unsent(), 0U);
  one.socket.reset();
  other.socket.reset();
  const std::size_t before = rings().size();
  loop.reset();
  EXPECT_LT(rings().size(), before);
  EXPECT_EQ(other.heard(), "");
  EXPECT_EQ(::recv(other.peer.get(), nullptr, 0, MSG_DONTWAIT), 0);
}

TEST_F(SocketRingTest, ReleasesTheLoopWithItsLastConnection) {
  Echo one(loop_);
  turn();
  one.say("1\n");
  one.peer.reset();
  loop_.restart();
  loop_.run();  // comes back
  EXPECT_EQ(one.ended, "closed");
}

TEST_F(SocketRingTest, LeavesAConnectionAloneThatAForkedChildCloses) {
  Echo one(loop_);
  turn();
  const pid_t child = ::fork();
  if (child == 0) {
    one.socket.reset();
    ::_exit(0);
  }
  ASSERT_EQ(::waitpid(child, nullptr, 0), child);
  one.say("1\n");
  turn();
  EXPECT_EQ(one.heard(), "1\n");
}

TEST_F(SocketRingTest, EndsItsConnectionsWhenTheRingFails) {
  Echo one(loop_);
  turn();
  ASSERT_EQ(rings().size(), 2U);  // it, and what the reactor watches
  break_rings();
  one.socket->write("x\n");
  loop_.restart();
  loop_.run();  // comes back
  EXPECT_NE(one.ended, "");
  Echo next(loop_);
  turn();
  next.say("1\n");
  turn();
  EXPECT_EQ(next.heard(), "1\n");
}

TEST_F(SocketRingTest, EndsMoreConnectionsThanItTakesRequestsWhenTheRingFails) {
  std::vector<std::unique_ptr<Echo>> all;
  for (int i = 0; i < 300; ++i) {
    all.push_back(std::make_unique<Echo>(loop_));
  }
  turn();
  break_rings();
  for (const auto& one : all) {
    one->socket->write("x\n");
  }
  turn();
  for (const auto& one : all) {
    EXPECT_NE(one->ended, "");
  }
}

TEST(SocketRingWithoutFilesTest, LeavesTheSocketsToTheReactor) {
  boost::asio::io_context loop(1);
  Echo one(loop);
  loop.poll();
  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
  const int next = ::dup(0);
  ::close(next);
  const rlimit one_more{static_cast<rlim_t>(next) + 1, before.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &one_more), 0);
  EXPECT_FALSE(SocketRing::of(loop).begin());
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &before), 0);
  EXPECT_TRUE(rings().empty());
}

// Refuses io_uring_setup() to this thread for ever, as containers do.
void refuse_rings() {
  std::array<sock_filter, 4> rules{{
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_io_uring_setup, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  }};
  const sock_fprog program{rules.size(), rules.data()};
  ASSERT_EQ(::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
  ASSERT_EQ(::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program), 0);
}

TEST(SocketRingRefusedTest, LeavesTheSocketsToTheReactor) {
  std::thread([] {
    refuse_rings();
    boost::asio::io_context loop(1);
    const auto begun = SocketRing::of(loop).begin();
    ASSERT_FALSE(begun);
    EXPECT_EQ(begun.error().text, "Operation not permitted");
    Echo one(loop);
    loop.poll();
    one.say("1\n");
    loop.poll();
    EXPECT_EQ(one.heard(), "1\n");
  }).join();
}

}  // namespace
}  // namespace dexlock::socket_ring_test
