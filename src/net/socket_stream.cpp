#include "net/socket_stream.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>
#include <utility>
#include <vector>

#include "net/draining_buffer.hpp"
#include "net/socket_ring.hpp"

namespace dexlock {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;

// A connection that was never busy takes little memory. A busy one is read in large parts: what
// answers each part leaves together, and shares a flush of the server's disk.
constexpr std::size_t kFirstReadBytes = 2 * 1024;
constexpr std::size_t kReadBytesMax = 32 * 1024;

class ReactorStream;

struct WriteTurn {
  ReactorStream* stream;
  std::shared_ptr<SocketStream::User> user;  // It owns the stream.
};

// This is set while the thread is in SocketStream::write_after().
thread_local std::vector<WriteTurn>* collected_turns = nullptr;

class ReactorStream final : public SocketStream {
 public:
  ReactorStream(asio::io_context& loop, asio::generic::stream_protocol::socket socket, User& user)
      : loop_(loop), user_(user), socket_(std::move(socket)) {
    error_code ignored;
    socket_.non_blocking(true, ignored);
  }

  void read() override {
    if (std::exchange(reading_, true)) {
      return;
    }
    const DrainingBuffer buffer{asio::buffer(chunk_)};
    socket_.async_read_some(
        buffer, [this, user = user_.shared_from_this()](const error_code& ec, std::size_t got) {
          reading_ = false;
          if (socket_.is_open()) {
            if (got == chunk_.size() && got < kReadBytesMax) {
              chunk_.resize(2 * got);
            }
            user->on_read(ec, {chunk_.data(), got});
          }
        });
  }

  void rest() override {}  // The reactor reads no more than it is asked to.

  void ask_to_write() override {
    if (collected_turns != nullptr) {
      collected_turns->push_back({this, user_.shared_from_this()});
    } else {
      asio::post(loop_, [this, user = user_.shared_from_this()] { give_write_turn(); });
    }
  }

  void give_write_turn() {
    if (socket_.is_open()) {
      user_.on_write_turn();
    }
  }

  bool write(std::string& bytes) override {
    error_code left_to_the_rest;
    bytes.erase(0, socket_.write_some(asio::buffer(bytes), left_to_the_rest));
    if (bytes.empty()) {
      return true;
    }
    sending_.swap(bytes);
    asio::async_write(socket_, asio::buffer(sending_),
                      [this, user = user_.shared_from_this()](const error_code& ec, std::size_t) {
                        sending_.clear();
                        if (socket_.is_open()) {
                          user->on_written(ec);
                        }
                      });
    return false;
  }

  [[nodiscard]] std::size_t unsent() const override { return sending_.size(); }

  void close(std::string_view last) override {
    error_code ignored;
    if (sending_.empty() && !last.empty()) {
      socket_.write_some(asio::buffer(last), ignored);
    }
    socket_.close(ignored);
  }

 private:
  asio::io_context& loop_;
  User& user_;
  asio::generic::stream_protocol::socket socket_;
  bool reading_ = false;
  std::vector<char> chunk_ = std::vector<char>(kFirstReadBytes);
  std::string sending_;
};

}  // namespace

std::unique_ptr<SocketStream> SocketStream::make(asio::io_context& loop,
                                                 asio::generic::stream_protocol::socket socket,
                                                 User& user) {
  if (auto stream = SocketRing::of(loop).take(socket, user)) {
    return stream;
  }
  return std::make_unique<ReactorStream>(loop, std::move(socket), user);
}

void SocketStream::write_after(const std::function<void()>& work) noexcept {
  constexpr std::size_t kUsualServers = 5;
  std::vector<WriteTurn> turns;
  turns.reserve(kUsualServers);
  auto* const outer = std::exchange(collected_turns, &turns);
  work();
  collected_turns = outer;
  for (const WriteTurn& turn : turns) {
    turn.stream->give_write_turn();
  }
}

}  // namespace dexlock
