#include "net/line_socket.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <utility>

#include "net/line_buffer.hpp"
#include "net/socket_stream.hpp"
#include "net/tcp_connector.hpp"
#include "os/platform/descriptors.hpp"

namespace dexlock {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;
using Plain = asio::generic::stream_protocol::socket;

constexpr std::chrono::seconds kHandshakeStep{1};

bool is_end(const error_code& ec) {
  return ec == asio::error::eof || ec == asio::error::connection_reset ||
         ec == asio::error::broken_pipe;
}

}  // namespace

// Kept alive by its pending operations.
class LineSocket::Impl final : public SocketStream::User {
 public:
  Impl(asio::io_context& io, std::string shown, TlsContext tls, Handlers handlers)
      : io_(io),
        shown_(std::move(shown)),
        tls_(std::move(tls)),
        handlers_(std::make_shared<Handlers>(std::move(handlers))),
        connector_(io, handlers_->on_stalled),
        handshake_limit_(io) {}

  void connect(const SocketAddress& address) {
    host_ = address.host;
    if (address.kind == SocketAddress::Kind::unix_socket) {
      connect_unix(address.path);
      return;
    }
    connector_.connect(address.host, static_cast<asio::ip::port_type>(address.port),
                       [self = self()](Result<TcpConnector::Socket> socket) {
                         socket ? self->start(Plain(std::move(*socket)))
                                : self->end(socket.error());
                       });
  }

  void adopt(Plain socket) {
    is_adopted_ = true;
    start(std::move(socket));
  }

  void write(std::string_view bytes) {
    if (ended_) {
      return;
    }
    if (!is_adopted_ && unsent() + bytes.size() > kSocketQueueMax) {
      end_later(
          Error{Errc::io,
                fmt::format(
                    "has stopped reading from the connection ({} MB of data is waiting to be sent)",
                    kSocketQueueMax >> 20U)});
      return;
    }
    queued_ += bytes;
    if (open_) {
      send_soon();
    }
  }

  void write_line(std::string_view line) {
    const std::size_t complete = queued_.size() + line.size();
    write(line);
    if (!ended_ && queued_.size() == complete) {
      queued_ += '\n';
    }
  }

  [[nodiscard]] std::size_t unsent() const {
    return queued_.size() + sealed_.size() + (stream_ ? stream_->unsent() : 0);
  }

  void hold_reading(bool hold) {
    if (std::exchange(held_, hold) == hold) {
      return;
    }
    if (!held_ && open_ && !ended_) {
      asio::post(io_, [self = self()] { self->tell_lines(); });
    }
  }

  [[nodiscard]] std::string peer_name() const {
    return secure_ ? secure_->peer_name() : std::string();
  }

  void stop() {
    handlers_.reset();
    close();
  }

 private:
  std::shared_ptr<Impl> self() { return std::static_pointer_cast<Impl>(shared_from_this()); }

  void connect_unix(const std::string& path) {
    asio::local::stream_protocol::endpoint endpoint;
    try {
      endpoint = asio::local::stream_protocol::endpoint(path);
    } catch (const boost::system::system_error&) {
      end_later(Error{Errc::bad_config, "a socket path must not be longer than 107 bytes"});
      return;
    }
    auto socket = std::make_shared<asio::local::stream_protocol::socket>(io_);
    socket->async_connect(endpoint, [self = self(), socket](const error_code& ec) {
      if (self->ended_) {
        return;
      }
      if (ec) {
        self->end(Error{Errc::io, "cannot be reached: " + ec.message()});
        return;
      }
      self->start(Plain(std::move(*socket)));
    });
  }

  void start(Plain socket) {
    error_code ignored;
    ::fcntl(socket.native_handle(), F_SETFD, FD_CLOEXEC);
    socket.set_option(asio::ip::tcp::no_delay(true), ignored);  // refused by a unix socket
    end_when_peer_vanishes(socket.native_handle());
    stream_ = SocketStream::make(io_, std::move(socket), *this);
    if (!tls_) {
      asio::post(io_, [self = self()] { self->opened(); });
      return;
    }
    secure_ = tls_->begin(host_);
    if (!secure_) {
      end_later(Error{Errc::io, "cannot start TLS: out of memory"});
      return;
    }
    if (is_adopted_) {
      limit_handshake({});
    }
    asio::post(io_, [self = self()] { self->shake_hands(); });
  }

  // The time is counted in steps, so a stall of the server counts as only one of them. The client's
  // bytes may have been waiting in the socket all that time.
  void limit_handshake(std::chrono::seconds waited) {
    if (waited >= (has_begun_handshake_ ? kHandshakeLimit : kFirstBytesLimit)) {
      end(Error{Errc::io, "the TLS handshake timed out"});
      return;
    }
    handshake_limit_.expires_after(kHandshakeStep);
    handshake_limit_.async_wait([self = self(), waited](const error_code& ec) {
      if (!ec && !self->open_ && !self->ended_) {
        self->limit_handshake(waited + kHandshakeStep);
      }
    });
  }

  void shake_hands() {
    if (ended_) {
      return;
    }
    const auto done = secure_->shake_hands();
    if (!done) {
      end(done.error());
      return;
    }
    if (*done) {
      handshake_limit_.cancel();
      opened();
      return;
    }
    send_soon();
    stream_->read();
  }

  void opened() {
    if (ended_) {
      return;
    }
    open_ = true;
    if (const auto handlers = handlers_; handlers->on_open) {
      handlers->on_open();
    }
    if (ended_) {
      return;
    }
    send_soon();
    if (secure_) {
      take_text();  // the peer may have been faster
    } else {
      stream_->read();
    }
  }

  void on_read(const error_code& ec, std::string_view bytes) override {
    if (ec) {
      read_all_ = true;
      if (!is_end(ec)) {
        trouble_ = Error{Errc::io, ec.message()};
      } else if (secure_ && !open_) {
        trouble_ = Error{Errc::io, "closed the connection during the TLS handshake"};
      }
      tell_lines();  // there may be some that were held
      return;
    }
    connector_.note_answer();
    if (!secure_) {
      lines_.input() += bytes;
      tell_lines();
      return;
    }
    secure_->received(bytes);
    if (open_) {
      take_text();
    } else {
      has_begun_handshake_ = true;
      shake_hands();
    }
  }

  void take_text() {
    if (ended_) {
      return;
    }
    const auto more = secure_->open(lines_.input());
    if (!more) {
      trouble_ = more.error();
    }
    read_all_ = !more || !*more;
    send_soon();  // TLS may have something to say of its own
    tell_lines();
  }

  void tell_lines() {
    if (ended_) {
      return;
    }
    const auto handlers = handlers_;
    for (std::optional<std::string_view> line; !ended_ && !held_ && (line = lines_.take_line());) {
      if (handlers->on_line) {
        handlers->on_line(*line);
      }
    }
    if (ended_) {
      return;
    }
    if (held_) {
      stream_->rest();
    } else if (lines_.is_too_long()) {
      end(Error{Errc::io, fmt::format("sent a line of more than {} bytes", kSocketLineMax)});
    } else if (read_all_) {
      end(trouble_);
    } else {
      stream_->read();
    }
  }

  void send_soon() {
    if (stream_->unsent() == 0 && !std::exchange(flushing_, true)) {
      stream_->ask_to_write();
    }
  }

  void on_write_turn() override {
    flushing_ = false;
    if (stream_->unsent() > 0) {
      return;
    }
    if (std::string& out = to_send(); !out.empty() && stream_->write(out)) {
      tell_sent();
    }
  }

  void on_written(const error_code& ec) override {
    // A server that rejects a certificate sends its reason first, which the pending read receives.
    if (is_end(ec) && secure_ && !is_adopted_ && !held_) {
      return;
    }
    if (ec) {
      end(is_end(ec) ? std::nullopt : std::optional(Error{Errc::io, ec.message()}));
      return;
    }
    if (queued_.empty()) {
      tell_sent();
    }
    if (!ended_ && unsent() > 0) {
      send_soon();
    }
  }

  // Until it is open, only what TLS has to say.
  std::string& to_send() {
    if (open_ && !secure_) {
      return queued_;
    }
    if (secure_) {
      seal();
    }
    return sealed_;
  }

  // Moves what is queued, and what TLS has to say of its own, to sealed_.
  void seal() {
    if (open_ && !queued_.empty() && !trouble_) {
      if (const auto done = secure_->seal(queued_); !done) {
        end_later(done.error());
      }
      queued_.clear();
    }
    secure_->take_to_send(sealed_);
  }

  void tell_sent() {
    if (open_ && handlers_ && handlers_->on_sent) {
      const auto handlers = handlers_;
      handlers->on_sent();
    }
  }

  void end_later(Error why) {
    asio::post(io_, [self = self(), why = std::move(why)] { self->end(why); });
  }

  void end(const std::optional<Error>& why) {
    if (ended_) {
      return;
    }
    const auto handlers = std::exchange(handlers_, nullptr);
    close();
    if (handlers->on_end) {
      handlers->on_end(why ? std::optional(Error{why->code, shown_ + ": " + why->text}) : why);
    }
  }

  // What was written leaves first, as far as the peer takes it at once.
  void close() {
    if (std::exchange(ended_, true)) {
      return;
    }
    connector_.cancel();
    handshake_limit_.cancel();
    if (stream_) {
      stream_->close(to_send());
    }
  }

  asio::io_context& io_;
  std::string shown_;
  std::string host_;
  TlsContext tls_;
  std::shared_ptr<Handlers> handlers_;  // held by whoever calls one: it may end the connection
  TcpConnector connector_;
  asio::steady_timer handshake_limit_;
  std::unique_ptr<SocketStream> stream_;  // once there is a connection
  std::unique_ptr<TlsSession> secure_;
  std::optional<Error> trouble_;  // of the peer, told after its last line
  bool is_adopted_ = false;
  bool has_begun_handshake_ = false;
  bool read_all_ = false;
  bool open_ = false;
  bool ended_ = false;
  bool held_ = false;
  bool flushing_ = false;
  LineBuffer lines_{kSocketLineMax};
  std::string queued_;
  std::string sealed_;  // under TLS: what was queued, as the peer gets it
};

LineSocket::LineSocket(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
LineSocket::~LineSocket() { impl_->stop(); }

std::unique_ptr<LineSocket> LineSocket::connect(asio::io_context& io, const SocketAddress& address,
                                                TlsContext tls, Handlers handlers) {
  auto impl = std::make_shared<Impl>(io, address.shown, std::move(tls), std::move(handlers));
  impl->connect(address);
  return std::unique_ptr<LineSocket>(new LineSocket(std::move(impl)));
}

std::unique_ptr<LineSocket> LineSocket::adopt(asio::io_context& io, Plain socket, TlsContext tls,
                                              Handlers handlers) {
  auto impl = std::make_shared<Impl>(io, "client", std::move(tls), std::move(handlers));
  impl->adopt(std::move(socket));
  return std::unique_ptr<LineSocket>(new LineSocket(std::move(impl)));
}

void LineSocket::write(std::string_view bytes) { impl_->write(bytes); }
void LineSocket::write_line(std::string_view line) { impl_->write_line(line); }
std::size_t LineSocket::unsent() const { return impl_->unsent(); }
void LineSocket::hold_reading(bool hold) { impl_->hold_reading(hold); }
std::string LineSocket::peer_name() const { return impl_->peer_name(); }
void LineSocket::stop() { impl_->stop(); }

}  // namespace dexlock
