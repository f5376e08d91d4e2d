#include "client/backends/etcd/plugin/grpc_channel.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "net/tls/openssl_tls.hpp"

namespace dexlock {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

// etcd ends a connection with more than one ping in 5 s.
constexpr std::chrono::seconds kPingPause{8};
constexpr std::chrono::seconds kPingLimit{2};
// A connection is silent if it has open calls and has received nothing for this long.
constexpr milliseconds kSilence{1000};
// A silent connection is closed once another one has received something this much later.
constexpr std::chrono::seconds kSilenceMax{60};
constexpr std::ptrdiff_t kConnectionsMax = 4;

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
  [[nodiscard]] bool is_finished() const { return ended_ && session_.is_idle(); }
  [[nodiscard]] bool is_usable() const { return !ended_ && !silent_ && !retired_; }
  [[nodiscard]] bool is_superseded_by(const Connection& other) const {
    return calls_ == 0 || (other.came_ > 0 && other.active_at_ - active_at_ > kSilenceMax);
  }

  void check_silence() {
    silent_ = silent_ || (calls_ > 0 && Clock::now() - active_at_ >= kSilence);
  }
  void retire() { retired_ = true; }

  // Unlike end(), this calls no handler before it returns.
  void abandon() {
    close();
    loop_->soon([self = shared_from_this()] {
      if (!self->stopped_) {
        self->session_.end({GrpcCode::unavailable, "no answer in time"});
      }
    });
  }

  void connect() {
    ping_later();
    wire_ = loop_->connect(
        endpoint_.host, endpoint_.port,
        {.on_open = [self = shared_from_this()] { self->on_connected(); },
         .on_bytes = [self = shared_from_this()](std::string_view got) { self->on_bytes(got); },
         .on_end = [self = shared_from_this()](const std::string& why) { self->end(why); }});
  }

  GrpcSession::Stream start(const GrpcCall& call, const GrpcHandlers& handlers) {
    const auto stream = session_.start(call, call.message ? counted(handlers) : handlers);
    if (stream < 0) {
      loop_->soon([self = shared_from_this(), on_end = handlers.on_end] {
        if (!self->stopped_) {
          on_end({GrpcCode::unavailable, "the connection accepts no further requests"});
          self->end("the connection accepts no further requests");
        }
      });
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
  GrpcHandlers counted(GrpcHandlers handlers) {
    ++calls_;
    handlers.on_end = [this, started = Clock::now(),
                       on_end = std::move(handlers.on_end)](const GrpcStatus& status) {
      --calls_;
      reply_time_ = std::chrono::ceil<milliseconds>(Clock::now() - started);
      on_end(status);
    };
    return handlers;
  }

  // What has streams only would not find out that nobody is there any more.
  void ping_later() {
    ping_ = loop_->after(kPingPause, [self = shared_from_this()] {
      // Pings would pile up behind a stalled call, and etcd would receive them all at once.
      if (!self->open_ || self->session_.is_idle() || self->calls_ > 0) {
        self->ping_later();
        return;
      }
      self->session_.ping();
      self->send();
      if (self->ended_) {
        return;
      }
      const milliseconds limit = kPingLimit + 2 * self->reply_time_;
      self->ping_ = self->loop_->after(limit, [self, came_before = self->came_] {
        const bool is_dead = self->came_ == came_before && self->calls_ == 0;
        is_dead ? self->end("no response to a ping") : self->ping_later();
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
      on_tls_error("TLS handshake: " + done.error().text);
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
    active_at_ = Clock::now();
    silent_ = false;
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
    if (more || !text.empty()) {  // Otherwise, sending would fail and hide the cause.
      take(text);
    }
    if (!more.value_or(false)) {
      more ? end("the server closed the connection") : on_tls_error(more.error().text);
    }
  }

  // In TLS 1.3, the server rejects a certificate after the client has completed its handshake. etcd
  // does not say why, so the client checks the date itself.
  void on_tls_error(std::string why) {
    const TlsFailure failure = openssl_failure(*secure_);
    const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
    if (failure == TlsFailure::own_certificate && tls_->dates().expires < now) {
      why = "the local certificate has expired; renew tls_certificate in options";
    }
    end(why, came_ == 0 && failure != TlsFailure::other);
  }

  void take(std::string_view text) {
    came_ += text.size();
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

  void end(const std::string& why, bool is_certificate_error = false) {
    if (!ended_) {
      close();
      session_.end({GrpcCode::unavailable, why, is_certificate_error});
    }
  }

  void close() {
    ended_ = true;
    ping_.reset();
    wire_.reset();
  }

  std::shared_ptr<PluginLoop> loop_;
  Endpoint endpoint_;
  TlsContext tls_;
  std::unique_ptr<PluginWire> wire_;
  std::unique_ptr<TlsSession> secure_;
  GrpcSession session_;
  PluginLoop::Timer ping_;
  Clock::time_point active_at_ = Clock::now();
  milliseconds reply_time_{};
  std::size_t calls_ = 0;  // Streams do not count.
  bool silent_ = false;
  bool retired_ = false;
  bool open_ = false;
  bool ended_ = false;
  bool stopped_ = false;
  bool flushing_ = false;
  std::size_t came_ = 0;  // bytes
};

GrpcChannel::GrpcChannel(std::shared_ptr<PluginLoop> loop, std::string endpoint, TlsContext tls)
    : loop_(std::move(loop)), endpoint_(std::move(endpoint)), tls_(std::move(tls)) {}

GrpcChannel::~GrpcChannel() {
  for (const auto& connection : connections_) {
    connection->stop();
  }
}

// At the limit, the newest connection makes room, because a slow server answers the oldest first.
std::shared_ptr<GrpcChannel::Connection> GrpcChannel::choose_connection() {
  std::erase_if(connections_, [](const auto& one) { return one->is_finished(); });
  if (const auto usable = std::ranges::find_if(connections_, &Connection::is_usable);
      usable != connections_.end()) {
    return *usable;
  }
  std::ptrdiff_t open = 0;
  for (const auto& connection : connections_) {
    if (!connection->ended() && ++open >= kConnectionsMax) {
      connection->abandon();
    }
  }
  connections_.push_back(std::make_shared<Connection>(loop_, endpoint_, tls_));
  connections_.back()->connect();
  return connections_.back();
}

GrpcChannel::Started GrpcChannel::start(const GrpcCall& call, const GrpcHandlers& handlers) {
  const auto chosen = choose_connection();
  for (const auto& other : connections_) {
    if (other != chosen && !other->ended() && other->is_superseded_by(*chosen)) {
      other->abandon();
    }
  }
  return {chosen, chosen->start(call, handlers)};
}

void GrpcChannel::avoid_silent_connections() {
  std::ranges::for_each(connections_, &Connection::check_silence);
}

void GrpcChannel::retire_connections() { std::ranges::for_each(connections_, &Connection::retire); }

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
