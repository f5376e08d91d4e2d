// A program that runs its own Boost.Asio before and while it holds a lock.
#include <utility>  // Boost 1.74 uses this header without including it.
// This comment keeps the formatter from reordering the headers.
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/version.hpp>
#include <dexlock/lease.hpp>
#include <iostream>

namespace {

void run_own_loop() {
  boost::asio::io_context loop;
  const boost::asio::ip::tcp::acceptor listener(loop, {boost::asio::ip::address_v4::loopback(), 0});
  boost::asio::steady_timer timer(loop, std::chrono::milliseconds(1));
  timer.async_wait([](auto) {});
  loop.run();
}

}  // namespace

int main() {
  run_own_loop();
  const auto lease = dexlock::Lease::acquire({.name = "guest"});
  if (!lease) {
    std::cout << lease.error().text << '\n';
    return 1;
  }
  run_own_loop();
  std::cout << "token " << (*lease)->token() << " with Boost " << BOOST_LIB_VERSION << '\n';
}
