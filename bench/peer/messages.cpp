#include "bench/peer/messages.hpp"

#include <algorithm>
#include <array>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <list>
#include <stdexcept>
#include <utility>

#include "bench/peer/lock_client.hpp"
#include "net/socket_ring.hpp"

namespace dexlock::bench {
namespace {

namespace asio = boost::asio;

constexpr std::size_t kLineBytes = 190;  // as of an acquisition, a release, and their replies

const std::string& line() {
  static const std::string kLine = std::string(kLineBytes - 1, 'x') + '\n';
  return kLine;
}

class Answering {
 public:
  explicit Answering(std::uint16_t port)
      : acceptor_(loop_, {asio::ip::address_v4::loopback(), port}) {
    static_cast<void>(SocketRing::of(loop_).begin());  // as a lock server: where there is one
    take_next();
  }

  void run() { loop_.run(); }

 private:
  void take_next() {
    acceptor_.async_accept([this](const auto& error, asio::ip::tcp::socket socket) {
      if (!error) {
        auto& taken = sockets_.emplace_back();
        taken = LineSocket::adopt(loop_, std::move(socket), {},
                                  {.on_open = {},
                                   .on_line = [&taken](std::string_view) { taken->write(line()); },
                                   .on_sent = {},
                                   .on_end = {}});
      }
      take_next();
    });
  }

  asio::io_context loop_{1};
  asio::ip::tcp::acceptor acceptor_;
  std::list<std::unique_ptr<LineSocket>> sockets_;
};

// Asks all servers and waits for all, on the caller's thread.
class Asking final : public LockClient {
 public:
  explicit Asking(const ClientSetup& setup) {
    for (const std::string& server : setup.servers) {
      const auto port =
          static_cast<std::uint16_t>(std::stoul(server.substr(server.rfind(':') + 1)));
      sockets_.emplace_back(loop_).connect({asio::ip::address_v4::loopback(), port});
      sockets_.back().set_option(asio::ip::tcp::no_delay(true));
    }
  }

  void acquire() override {
    for (auto& socket : sockets_) {
      asio::write(socket, asio::buffer(line()));
    }
    for (std::array<char, kLineBytes> answer{}; auto& socket : sockets_) {
      asio::read(socket, asio::buffer(answer));
    }
  }
  void release() override { acquire(); }
  bool renew() override { return false; }

 private:
  asio::io_context loop_{1};
  std::vector<asio::ip::tcp::socket> sockets_;
};

}  // namespace

Peer messages_peer() {
  return {.name = "messages",
          .connect = [](const ClientSetup& setup) { return std::make_unique<Asking>(setup); }};
}

void answer_messages(std::uint16_t port) { Answering(port).run(); }

Messages::Messages(asio::io_context& loop, const std::vector<std::string>& servers,
                   std::size_t under_way, std::function<void()> on_answered)
    : on_answered_(std::move(on_answered)), answers_(servers.size()) {
  for (const std::string& server : servers) {
    const auto address = parse_socket_address("tcp://" + server);
    if (!address) {
      throw std::runtime_error(address.error().text);
    }
    sockets_.push_back(LineSocket::connect(
        loop, *address, {},
        {.on_open =
             [this, under_way, all = servers.size()] {
               if (++opened_ == all) {
                 for (std::size_t i = 0; i < under_way; ++i) {
                   say();
                 }
               }
             },
         .on_line = [this, number = sockets_.size()](std::string_view) { hear(number); },
         .on_sent = {},
         .on_end = [](const auto&) { throw std::runtime_error("it ended"); }}));
  }
}

void Messages::say() {
  for (const auto& socket : sockets_) {
    socket->write(line());
  }
}

void Messages::hear(std::size_t server) {
  ++answers_[server];
  if (std::ranges::min(answers_) > answered_) {
    ++answered_;
    on_answered_();
    say();
  }
}

}  // namespace dexlock::bench
