#include "client/backends/etcd/plugin/grpc_channel.hpp"

#include <chrono>
#include <map>
#include <utility>

namespace dexlock {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

// etcd ends a connection with more than one ping in 5 s.
constexpr std::chrono::seconds kPingPause{8};
constexpr std::chrono::seconds kPingLimit{2};
// A call with so much time that has not got a byte shows a connection that is dead.
constexpr milliseconds kSilence{1000};

struct Endpoint {
  std::string host;  // an IPv6 address without brackets
  std::string port;
};

Endpoint split(const std::string& endpoint) {
  const auto colon = endpoint.rfind(':');
  std::string host = endpoint.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  }
  return {std::move(host), endpoint.substr(colon + 1)};
}

}  // namespace

// Kept alive by its wire's handlers until it has ended.
class GrpcChannel::Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(std::shared_ptr<PluginLoop> loop, const std::string& endpoint, TlsContext tls)
      : loop_(std::move(loop)),
        endpoint_(split(endpoint)),
        tls_(std::move(tls)),
        session_(endpoint, tls_ != nullptr) {}

  [[nodiscard]] bool ended() const { return ended_; }

  void connect() {
    ping_later();
    wire_ = loop_->connect(
        endpoint_.host, endpoint_.port,
        {.on_open = [self = shared_from_this()] { self->on_connected(); },
         .on_bytes = [self = shared_from_this()](std::string_view got) { self->on_bytes(got); },
         .on_end = [self = shared_from_this()](const std::string& why) { self->end(why); }});
  }

  GrpcSession::Stream start(const GrpcCall& call, const GrpcHandlers& handlers) {
    const auto stream = session_.start(call, handlers);
    if (stream < 0) {
      loop_->soon([self = shared_from_this(), on_end = handlers.on_end] {
        if (!self->stopped_) {
          on_end({GrpcCode::unavailable, "the connection accepts no further requests"});
          self->end("the connection accepts no further requests");
        }
      });
    } else if (call.limit_ms > 0) {
      const milliseconds limit(call.limit_ms);
      const auto at = Clock::now() + limit;
      limits_.emplace(at, Limit{stream, came_, limit >= kSilence});
      if (!limit_timer_ || at < limit_at_) {
        look_at_limits(at, limit);
      }
    }
    send_soon();
    return stream;
  }

  void send(GrpcSession::Stream stream, const std::string& message) {
    if (!ended_) {
      session_.send(stream, message);
      send_soon();
    }
  }

  void cancel(GrpcSession::Stream stream) {
    if (!ended_) {
      session_.cancel(stream);
      send_soon();
    }
  }

  // No handler is called any more.
  void stop() {
    stopped_ = true;
    close();
  }

 private:
  struct Limit {  // of a call, which may have ended
    GrpcSession::Stream stream = 0;
    std::size_t came_before = 0;
    bool long_enough = false;
  };

  // One timer for all calls: one that is answered in time costs none.
  void look_at_limits(Clock::time_point at, milliseconds delay) {
    limit_at_ = at;
    limit_timer_ = loop_->after(delay, [self = shared_from_this()] { self->on_limits(); });
  }

  void on_limits() {
    limit_timer_.reset();
    while (!ended_ && !limits_.empty()) {
      const auto [at, limit] = *limits_.begin();
      if (const auto left = std::chrono::ceil<milliseconds>(at - Clock::now()); left.count() > 0) {
        look_at_limits(at, left);
        return;
      }
      limits_.erase(limits_.begin());
      on_limit(limit);
    }
  }

  void on_limit(const Limit& limit) {
    const bool silent = limit.long_enough && came_ == limit.came_before;
    if (!session_.end(limit.stream,
                      {GrpcCode::deadline_exceeded,
                       open_ ? "no answer in time" : "the connection attempt timed out"})) {
      return;
    }
    if (silent) {
      end("the connection timed out");
    } else {
      send();
    }
  }

  // What has streams only would not find out that nobody is there any more.
  void ping_later() {
    ping_ = loop_->after(kPingPause, [self = shared_from_this()] {
      if (self->session_.is_idle()) {
        self->ping_later();
        return;
      }
      self->session_.ping();
      self->send();
      self->ping_ = self->loop_->after(kPingLimit, [self, came_before = self->came_] {
        self->came_ == came_before ? self->end("no response to a ping") : self->ping_later();
      });
    });
  }

  void on_connected() {
    if (!tls_) {
      opened();
      return;
    }
    secure_ = tls_->begin(endpoint_.host);
    secure_ ? shake_hands() : end("TLS handshake: out of memory");
  }

  void shake_hands() {
    const auto done = secure_->shake_hands();
    std::string hello;
    secure_->take_to_send(hello);
    wire_->send(std::move(hello));
    if (!done) {
      end("TLS handshake: " + done.error().text);
    } else if (*done) {
      opened();
      on_text();  // the server may have been faster
    }
  }

  void opened() {
    open_ = true;
    send();
  }

  void on_bytes(std::string_view bytes) {
    came_ += open_ ? bytes.size() : 0;
    if (!secure_) {
      take(bytes);
      return;
    }
    secure_->received(bytes);
    open_ ? on_text() : shake_hands();
  }

  void on_text() {
    std::string text;
    const auto more = secure_->open(text);
    take(text);
    if (!more.value_or(false)) {
      end(more ? "the server closed the connection" : more.error().text);
    }
  }

  void take(std::string_view text) {
    if (!session_.receive(text)) {
      end("the server closed the connection");
    } else {
      send();
    }
  }

  // What is started in one turn of the loop leaves together.
  void send_soon() {
    if (open_ && !std::exchange(flushing_, true)) {
      loop_->soon([self = shared_from_this()] {
        self->flushing_ = false;
        self->send();
      });
    }
  }

  void send() {
    if (ended_ || !open_) {
      return;
    }
    std::string output = session_.take_output();
    if (secure_) {
      if (const auto sealed = secure_->seal(std::exchange(output, {})); !sealed) {
        end(sealed.error().text);
        return;
      }
      secure_->take_to_send(output);
    }
    if (!output.empty()) {
      wire_->send(std::move(output));
    }
  }

  void end(const std::string& why) {
    if (!ended_) {
      close();
      session_.end({GrpcCode::unavailable, why});
    }
  }

  void close() {
    ended_ = true;
    ping_.reset();
    limit_timer_.reset();
    wire_.reset();
  }

  std::shared_ptr<PluginLoop> loop_;
  Endpoint endpoint_;
  TlsContext tls_;
  std::unique_ptr<PluginWire> wire_;
  std::unique_ptr<TlsSession> secure_;
  GrpcSession session_;
  PluginLoop::Timer ping_;
  PluginLoop::Timer limit_timer_;
  Clock::time_point limit_at_;  // when it goes off
  std::multimap<Clock::time_point, Limit> limits_;
  bool open_ = false;
  bool ended_ = false;
  bool stopped_ = false;
  bool flushing_ = false;
  std::size_t came_ = 0;  // bytes
};

GrpcChannel::GrpcChannel(std::shared_ptr<PluginLoop> loop, std::string endpoint, TlsContext tls)
    : loop_(std::move(loop)), endpoint_(std::move(endpoint)), tls_(std::move(tls)) {}

GrpcChannel::~GrpcChannel() {
  if (connection_) {
    connection_->stop();
  }
}

GrpcChannel::Started GrpcChannel::start(const GrpcCall& call, const GrpcHandlers& handlers) {
  if (!connection_ || connection_->ended()) {
    connection_ = std::make_shared<Connection>(loop_, endpoint_, tls_);
    connection_->connect();
  }
  return {connection_, connection_->start(call, handlers)};
}

void GrpcChannel::send(const Started& started, const std::string& message) {
  if (const auto connection = started.connection.lock()) {
    connection->send(started.stream, message);
  }
}

void GrpcChannel::cancel(const Started& started) {
  if (const auto connection = started.connection.lock()) {
    connection->cancel(started.stream);
  }
}

}  // namespace dexlock
