#include "net/plugin_loop.hpp"

#include <array>
#include <boost/asio/buffer.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <map>
#include <optional>
#include <system_error>
#include <utility>

#include "net/side_thread.hpp"
#include "net/tcp_connector.hpp"
#include "os/alive.hpp"
#include "os/platform/descriptors.hpp"

namespace dexlock {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

constexpr std::size_t kWireChunk = std::size_t{16} << 10U;

// The peer may have sent its reason before it closed the connection, as a TLS server does when it
// rejects a certificate. That data can still be read after a write has failed.
bool is_closed_by_peer(const error_code& ec) {
  return ec == asio::error::broken_pipe || ec == asio::error::connection_reset;
}

// Kept alive by its pending operations.
class WireConnection : public std::enable_shared_from_this<WireConnection> {
 public:
  WireConnection(asio::io_context& loop, PluginWire::Handlers handlers,
                 std::function<void()> on_stalled, TcpConnector::CommonAddress common)
      : handlers_(std::move(handlers)),
        connector_(loop, std::move(on_stalled), std::move(common)),
        socket_(loop) {}

  void connect(const std::string& host, const std::string& port) {
    connector_.connect(host, static_cast<asio::ip::port_type>(std::stoul(port)),
                       [self = shared_from_this()](Result<tcp::socket> socket) {
                         socket ? self->on_connected(std::move(*socket))
                                : self->end(socket.error().text);
                       });
  }

  void send(std::string bytes) {
    if (ended_) {
      return;
    }
    if (!sending_.empty()) {
      queued_ += bytes;
      return;
    }
    error_code left_to_the_rest;
    bytes.erase(0, socket_.write_some(asio::buffer(bytes), left_to_the_rest));
    if (!bytes.empty()) {
      sending_ = std::move(bytes);
      send_rest();
    }
  }

  void close() {
    ended_ = true;
    error_code ignored;
    connector_.cancel();
    socket_.close(ignored);
  }

 private:
  void on_connected(tcp::socket socket) {
    socket_ = std::move(socket);
    error_code ignored;
    socket_.set_option(tcp::no_delay(true), ignored);
    socket_.non_blocking(true, ignored);
    end_when_peer_vanishes(socket_.native_handle());
    handlers_.on_open();
    read();
  }

  void read() {
    if (ended_) {
      return;
    }
    socket_.async_read_some(asio::buffer(chunk_),
                            [self = shared_from_this()](const error_code& ec, std::size_t got) {
                              if (self->ended_) {
                                return;
                              }
                              if (ec) {
                                self->end("the connection was closed: " + ec.message());
                                return;
                              }
                              self->connector_.note_answer();
                              self->handlers_.on_bytes({self->chunk_.data(), got});
                              self->read();
                            });
  }

  void send_rest() {
    asio::async_write(socket_, asio::buffer(sending_),
                      [self = shared_from_this()](const error_code& ec, std::size_t) {
                        self->sending_ = std::exchange(self->queued_, {});
                        if (is_closed_by_peer(ec)) {
                          self->sending_.clear();  // The pending read reports the end.
                        } else if (ec) {
                          self->end("the connection was closed: " + ec.message());
                        } else if (!self->ended_ && !self->sending_.empty()) {
                          self->send_rest();
                        }
                      });
  }

  void end(const std::string& why) {
    if (!ended_) {
      close();
      handlers_.on_end(why);
    }
  }

  PluginWire::Handlers handlers_;
  TcpConnector connector_;
  tcp::socket socket_;
  bool ended_ = false;
  std::array<char, kWireChunk> chunk_{};
  std::string sending_;
  std::string queued_;  // behind it
};

class Wire final : public PluginWire {
 public:
  explicit Wire(std::shared_ptr<WireConnection> connection) : connection_(std::move(connection)) {}
  ~Wire() override { connection_->close(); }
  void send(std::string bytes) override { connection_->send(std::move(bytes)); }

 private:
  std::shared_ptr<WireConnection> connection_;
};

class DescriptorWatch final : public PluginWatch {
 public:
  explicit DescriptorWatch(asio::io_context& loop) : descriptor_(loop) {}
  ~DescriptorWatch() override { descriptor_.release(); }

  bool assign(int fd) {
    error_code error;
    descriptor_.assign(fd, error);
    return !error;
  }
  void when_readable(std::function<void()> what) override {
    wait(Descriptor::wait_read, std::move(what));
  }
  void when_writable(std::function<void()> what) override {
    wait(Descriptor::wait_write, std::move(what));
  }

 private:
  using Descriptor = asio::posix::stream_descriptor;
  void wait(Descriptor::wait_type type, std::function<void()> what) {
    descriptor_.async_wait(type,
                           alive_.only([what = std::move(what)](const error_code&) { what(); }));
  }

  Descriptor descriptor_;
  Alive alive_;
};

class AsioPluginLoop final : public PluginLoop {
 public:
  explicit AsioPluginLoop(asio::io_context& loop, std::function<void()> on_stalled = {})
      : loop_(loop), on_stalled_(std::move(on_stalled)) {}

  std::unique_ptr<PluginWire> connect(const std::string& host, const std::string& port,
                                      PluginWire::Handlers handlers) override {
    // An owner with `on_stalled` replaces the whole loop if its address hangs. Until then, all its
    // connections use that address, because a call could hang at any other one.
    TcpConnector::CommonAddress& common = common_addresses_[{host, port}];
    if (on_stalled_ && !common) {
      common = std::make_shared<std::optional<TcpConnector::Address>>();
    }
    auto connection =
        std::make_shared<WireConnection>(loop_, std::move(handlers), on_stalled_, common);
    connection->connect(host, port);
    return std::make_unique<Wire>(std::move(connection));
  }

  Timer after(std::chrono::milliseconds delay, std::function<void()> what) override {
    auto timer = std::make_shared<asio::steady_timer>(loop_, delay);
    // Its end cancels it, but not what has already gone off.
    timer->async_wait([alive = std::weak_ptr(timer), what = std::move(what)](const error_code& ec) {
      if (!ec && !alive.expired()) {
        what();
      }
    });
    return timer;
  }

  void soon(std::function<void()> what) override { asio::post(loop_, std::move(what)); }

  std::unique_ptr<PluginWatch> watch(int fd) override {
    auto made = std::make_unique<DescriptorWatch>(loop_);
    return made->assign(fd) ? std::move(made) : nullptr;
  }

  void in_background(SideThread::Task task) override {
    try {
      if (!thread_) {
        thread_.emplace(loop_);
      }
    } catch (const std::system_error&) {  // No thread is available.
      if (auto answer = task()) {
        soon(std::move(answer));
      }
      return;
    }
    thread_->put(std::move(task));
  }

 private:
  asio::io_context& loop_;
  std::function<void()> on_stalled_;
  std::map<std::pair<std::string, std::string>, TcpConnector::CommonAddress> common_addresses_;
  std::optional<SideThread> thread_;
};

}  // namespace

std::shared_ptr<PluginLoop> make_plugin_loop(asio::io_context& loop,
                                             std::function<void()> on_stalled) {
  return std::make_shared<AsioPluginLoop>(loop, std::move(on_stalled));
}

void with_plugin_loop(
    const std::function<void(PluginLoop&, const std::function<void()>& step)>& task) {
  asio::io_context context;
  AsioPluginLoop loop(context);
  task(loop, [&context] { context.run_one(); });
}

}  // namespace dexlock
