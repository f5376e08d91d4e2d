#include "net/tcp_connector.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <list>
#include <utility>

namespace dexlock::tcp_connector_test {
namespace {

using boost::asio::ip::tcp;

class TcpConnectorTest : public ::testing::Test {
 protected:
  tcp::endpoint refusing() {
    ports_.emplace_back(loop_, tcp::v4()).bind({boost::asio::ip::address_v4::loopback(), 0});
    return ports_.back().local_endpoint();
  }
  tcp::endpoint listening(int backlog = 8) {
    tcp::endpoint address = refusing();
    ports_.back().listen(backlog);
    return address;
  }
  // Linux drops connection requests while the backlog is full.
  tcp::endpoint silent() {
    tcp::endpoint address = listening(0);
    fillers_.emplace_back(loop_).connect(address);
    return address;
  }

  TcpConnector::Handler handler() {
    return [this](Result<tcp::socket> socket) {
      reached_ = socket ? socket->remote_endpoint() : tcp::endpoint();
      error_ = socket ? "" : socket.error().text;
    };
  }
  void finish() {
    loop_.restart();
    loop_.run_for(std::chrono::seconds(30));
    EXPECT_TRUE(loop_.stopped()) << "an attempt is still open";
  }
  tcp::endpoint reach(std::vector<tcp::endpoint> addresses, bool answers = true) {
    TcpConnector connector(loop_);
    connector.connect(std::move(addresses), handler());
    finish();
    if (answers) {
      connector.note_answer();
    }
    return reached_;
  }

  boost::asio::io_context loop_{1};
  std::list<tcp::acceptor> ports_;
  std::list<tcp::socket> fillers_;
  tcp::endpoint reached_;
  std::string error_ = "not called";
};

#ifdef __linux__
TEST_F(TcpConnectorTest, PassesSilentAndRefusingAddresses) {
  const auto good = listening();
  EXPECT_EQ(reach({silent(), refusing(), silent(), good}), good);
}

TEST_F(TcpConnectorTest, KeepsASlowAttemptAfterTheOthersHaveFailed) {
  const auto slow = silent();
  TcpConnector connector(loop_);
  connector.connect({slow, refusing()}, handler());
  loop_.run_for(std::chrono::milliseconds(400));
  ports_.front().accept();
  finish();
  EXPECT_EQ(reached_, slow);
}

TEST_F(TcpConnectorTest, FailsWhenEveryAddressHasFailed) {
  reach({refusing(), refusing()});
  EXPECT_EQ(error_, "cannot be reached: Connection refused");
}
#endif

TEST_F(TcpConnectorTest, AvoidsAnAddressThatAcceptedButNeverAnswered) {
  const std::vector both{listening(), listening()};
  const auto frozen = reach(both, false);
  EXPECT_NE(reach(both), frozen);
  EXPECT_NE(reach(both), frozen);
}

TEST_F(TcpConnectorTest, ReportsAStallOnlyWhileAnotherAddressIsUntried) {
  const std::vector both{listening(), listening()};
  int stalls = 0;
  for (int attempt = 0; attempt < 2; ++attempt) {
    TcpConnector connector(loop_, [&stalls] { ++stalls; });
    connector.connect(both, handler());
    finish();
    EXPECT_EQ(stalls, 1);
  }
}

TEST_F(TcpConnectorTest, ResolvesANameUnlessItIsDestroyedFirst) {
  const auto good = listening();
  TcpConnector(loop_).connect("localhost", good.port(), handler());
  TcpConnector(loop_).connect({good}, handler());
  finish();
  EXPECT_EQ(error_, "not called");
  TcpConnector connector(loop_);
  connector.connect("localhost", good.port(), handler());
  finish();
  EXPECT_EQ(reached_, good);
}

}  // namespace
}  // namespace dexlock::tcp_connector_test
