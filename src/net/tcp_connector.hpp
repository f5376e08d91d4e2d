// Connects to a host that may have several addresses, in the manner of Happy Eyeballs (RFC 8305).
// The attempts start a moment apart, and the first connection wins. There is no time limit.
//
// A frozen server still accepts connections. Therefore, an address that has sent nothing since this
// process last tried it goes to the end of the list. If the connected address sends nothing for a
// second while others are untried, `on_stalled` suggests that the caller connect a second time.
//
// Threads: the event loop's. The handler is never called from inside a call, or after cancel().
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

class TcpConnector {
 public:
  using Address = boost::asio::ip::tcp::endpoint;
  using Socket = boost::asio::ip::tcp::socket;
  using Handler = std::function<void(Result<Socket>)>;
  // Connectors that share this start with the same address, even if it has not answered yet.
  using CommonAddress = std::shared_ptr<std::optional<Address>>;

  explicit TcpConnector(boost::asio::io_context& loop, std::function<void()> on_stalled = {},
                        CommonAddress common = {})
      : loop_(loop), on_stalled_(std::move(on_stalled)), common_(std::move(common)) {}
  TcpConnector(const TcpConnector&) = delete;
  TcpConnector& operator=(const TcpConnector&) = delete;
  ~TcpConnector() { cancel(); }

  // Call one of these once. `host` is a name or an address.
  void connect(const std::string& host, std::uint16_t port, Handler handler);
  void connect(std::vector<Address> addresses, Handler handler);
  // Call this whenever bytes arrive on the connection.
  void note_answer();
  void cancel();

 private:
  class Race;
  std::shared_ptr<Race> make_race(Handler handler);

  void watch_for_stall();

  boost::asio::io_context& loop_;
  std::function<void()> on_stalled_;
  CommonAddress common_;
  std::shared_ptr<boost::asio::steady_timer> stall_;
  std::weak_ptr<Race> race_;
  std::optional<Address> unanswered_;
};

// Returns the addresses of `host`. This blocks during the lookup.
[[nodiscard]] Result<std::vector<TcpConnector::Address>> resolve_host(const std::string& host,
                                                                      std::uint16_t port);

}  // namespace dexlock
