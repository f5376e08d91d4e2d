// The part of the program's event loop that a store's plugin uses. The plugin runs on that thread,
// so a request does not change threads on its way to the store and back.
//
// A plugin cannot use Boost.Asio's loop directly, because each side finds only its own services.
//
// Threads: the event loop's. No handler is called from inside a call, or after its owner has been
//          destroyed. A handler may destroy its owner.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace boost::asio {
class io_context;
}

namespace dexlock {

// A TCP connection. The destructor closes it.
class PluginWire {
 public:
  struct Handlers {
    std::function<void()> on_open;
    std::function<void(std::string_view)> on_bytes;
    std::function<void(const std::string& why)> on_end;  // No handler is called after it.
  };

  PluginWire() = default;
  PluginWire(const PluginWire&) = delete;
  PluginWire& operator=(const PluginWire&) = delete;
  virtual ~PluginWire() = default;
  // The connection must be open.
  virtual void send(std::string bytes) = 0;
};

// Waits for a descriptor that a library owns. Destroy it before the descriptor is closed.
class PluginWatch {
 public:
  PluginWatch() = default;
  PluginWatch(const PluginWatch&) = delete;
  PluginWatch& operator=(const PluginWatch&) = delete;
  virtual ~PluginWatch() = default;
  // Each handler is called once, and possibly before the descriptor is ready.
  virtual void when_readable(std::function<void()> what) = 0;
  virtual void when_writable(std::function<void()> what) = 0;
};

class PluginLoop {
 public:
  using Timer = std::shared_ptr<void>;  // Destroying a timer cancels it.

  PluginLoop() = default;
  PluginLoop(const PluginLoop&) = delete;
  PluginLoop& operator=(const PluginLoop&) = delete;
  virtual ~PluginLoop() = default;

  // `host` is an address or a name.
  [[nodiscard]] virtual std::unique_ptr<PluginWire> connect(const std::string& host,
                                                            const std::string& port,
                                                            PluginWire::Handlers handlers) = 0;
  [[nodiscard]] virtual Timer after(std::chrono::milliseconds delay,
                                    std::function<void()> what) = 0;
  // Runs `what` after the current handler, even if the caller has been destroyed by then.
  virtual void soon(std::function<void()> what) = 0;
  // Returns null if the loop cannot watch the descriptor.
  [[nodiscard]] virtual std::unique_ptr<PluginWatch> watch(int fd) = 0;
  // Runs a task that may block on another thread, and then its result on the loop.
  virtual void in_background(std::function<std::function<void()>()> task) = 0;
};

// `loop` must outlive the result. TcpConnector explains `on_stalled`.
[[nodiscard]] std::shared_ptr<PluginLoop> make_plugin_loop(boost::asio::io_context& loop,
                                                           std::function<void()> on_stalled = {});

// Gives `task` a loop on the calling thread. Each call of `step` waits for one handler and runs it.
void with_plugin_loop(
    const std::function<void(PluginLoop&, const std::function<void()>& step)>& task);

}  // namespace dexlock
