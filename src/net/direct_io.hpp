// Serves the open sockets and the tasks of an event loop without its reactor. For one request and
// its replies, the reactor would poll between any two tasks, and read each socket twice.
//
// A socket keeps its pending read in the reactor, which simply finds less data later. No other
// event of the loop is handled between begin() and end().
//
// Threads: the one that runs the event loop, except for post() and is_running().
#pragma once

#include <poll.h>

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <functional>
#include <thread>
#include <vector>

#include "os/platform/events.hpp"

namespace dexlock {

class DirectIo final : public boost::asio::execution_context::service {
 public:
  using Task = std::function<void()>;

  class Socket {
   public:
    virtual ~Socket() = default;
    // Returns -1 unless the socket waits for data and has nothing left to send.
    [[nodiscard]] virtual int idle_descriptor() = 0;
    virtual void read_now() = 0;
    // Returns false if there was nothing to write.
    virtual bool write_now() = 0;
    // Asks the reactor for the writes that write_now() has not made.
    virtual void write_later() = 0;
  };

  static boost::asio::execution_context::id id;

  // Only a loop on which this has been called keeps a list of its sockets.
  static DirectIo& of(boost::asio::io_context& loop);
  // Returns null unless of() has been called.
  static DirectIo* find(boost::asio::io_context& loop);
  explicit DirectIo(boost::asio::io_context& loop) : service(loop), loop_(loop) {}

  void add(Socket& socket);
  void remove(Socket& socket);
  // Sets how many sockets are open when no connection is being made.
  void expect_sockets(std::size_t count);

  // Returns false unless all expected sockets are idle. The reactor must have no handler that is
  // ready, because that handler could hold earlier data of a socket.
  [[nodiscard]] bool begin(const Waker& waker);
  // Runs one task, or else the pending writes. Returns false if there was neither.
  bool run_one();
  // Waits for data or for the waker, and reads each socket that has data once.
  void read(std::chrono::milliseconds limit);
  // Passes the remaining work to the reactor.
  void end();

  // Call this after starting work that only the reactor can continue.
  void interrupt() { is_interrupted_ = true; }
  [[nodiscard]] bool is_interrupted() const { return is_interrupted_; }

  // Returns true if the calling thread is between begin() and end().
  [[nodiscard]] bool is_running() const {
    return runner_.load(std::memory_order_relaxed) == std::this_thread::get_id();
  }
  // Passes the task to the reactor unless is_running() is true.
  void post(Task&& task);

 private:
  void shutdown() override {}

  boost::asio::io_context& loop_;
  std::atomic<std::thread::id> runner_;
  std::vector<Socket*> sockets_;
  std::size_t expected_ = 0;
  std::vector<pollfd> watched_;  // These are the sockets in their order, and then the waker.
  const Waker* waker_ = nullptr;
  std::vector<Task> tasks_;
  std::size_t tasks_run_ = 0;
  bool is_interrupted_ = false;
};

}  // namespace dexlock
