#include "net/plugin_loop.hpp"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>

#include "os/platform/events.hpp"

namespace dexlock::plugin_loop_test {
namespace {

constexpr std::chrono::seconds kLimit{10};

class PluginWatchTest : public testing::Test {
 protected:
  void run_one() {
    context.restart();
    ASSERT_EQ(context.run_one_for(kLimit), 1U);
  }

  boost::asio::io_context context;
  Waker data;
  std::shared_ptr<PluginLoop> loop = make_plugin_loop(context);
  std::unique_ptr<PluginWatch> watch = loop->watch(data.fd());
  int reads = 0;
};

TEST_F(PluginWatchTest, FindsDataThatAnEarlierHandlerHasLeft) {
  watch->when_readable([this] { ++reads; });
  data.wake();
  run_one();
  watch->when_readable([this] { ++reads; });
  run_one();
  EXPECT_EQ(reads, 2);
}

TEST_F(PluginWatchTest, AHandlerMayDestroyItsWatch) {
  watch->when_readable([this] { watch.reset(); });
  data.wake();
  run_one();
  EXPECT_EQ(watch, nullptr);
}

TEST_F(PluginWatchTest, ADestroyedWatchDoesNotCallItsHandler) {
  watch->when_readable([this] { ++reads; });
  data.wake();
  watch.reset();
  run_one();
  EXPECT_EQ(reads, 0);
}

TEST(PluginWire, ReceivesTheLastBytesOfAPeerEvenIfAWriteFailsFirst) {
  using boost::asio::ip::tcp;
  boost::asio::io_context context;
  tcp::acceptor server(context, {boost::asio::ip::address_v4::loopback(), 0});
  const auto loop = make_plugin_loop(context);
  std::unique_ptr<PluginWire> wire;
  std::string events;
  const auto reject_and_write = [&] {
    tcp::socket peer = server.accept();
    peer.send(boost::asio::buffer(std::string_view("rejected")));
    peer.set_option(tcp::socket::linger(true, 0));
    peer.close();
    wire->send("request");
  };
  wire = loop->connect("127.0.0.1", std::to_string(server.local_endpoint().port()),
                       {.on_open = reject_and_write,
                        .on_bytes = [&](std::string_view bytes) { events += bytes; },
                        .on_end = [&](const std::string&) { events += ", end"; }});
  while (!events.ends_with("end") && context.run_one_for(kLimit) > 0) {
  }
  EXPECT_EQ(events, "rejected, end");
}

}  // namespace
}  // namespace dexlock::plugin_loop_test
