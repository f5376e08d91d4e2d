// The sockets of an event loop on one io_uring (uring.hpp): all that a turn of the loop has for any
// of them is one system call, which also brings what has come for any of them. Everything else of
// the loop stays with its reactor, which wakes it when the ring has news.
//
// A loop has none unless begin() was called: for the few sockets of a client the reactor is as
// good, and costs no memory.
//
// Invariants:  a look at the ring that has brought bytes is followed by another one, behind all
//              that is ready then. After one that has not, the reactor watches the ring.
// Threads:     all on the thread that runs the event loop. A forked child must not run it.
// Never does:  block.
#pragma once

#include <sys/types.h>

#include <boost/asio/execution_context.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <memory>
#include <optional>
#include <unordered_set>
#include <utility>
#include <vector>

#include "dexlock/error.hpp"
#include "net/socket_stream.hpp"
#include "os/platform/uring.hpp"

namespace dexlock {

class SocketRing final : public boost::asio::execution_context::service {
 public:
  using Socket = boost::asio::generic::stream_protocol::socket;

  static boost::asio::execution_context::id id;  // as Boost.Asio wants it

  static SocketRing& of(boost::asio::io_context& loop);
  explicit SocketRing(boost::asio::io_context& loop);
  ~SocketRing() override;

  // The sockets that come go by a ring. An error: why there is none, and they go by the reactor.
  Result<void> begin();

  // Nothing: the socket must go by the reactor.
  std::unique_ptr<SocketStream> take(Socket& socket, SocketStream::User& user);

  // Sends and receives without waiting for the loop. Call this only between tasks of the loop.
  void look();

 private:
  class Stream;

  void shutdown() override;
  void ask(Stream& stream);
  void look_soon();
  bool exchange();
  void tell();
  void watch();
  void break_off();
  [[nodiscard]] std::vector<std::pair<Stream*, std::shared_ptr<SocketStream::User>>> all() const;

  boost::asio::io_context& loop_;
  std::unique_ptr<Uring> uring_;
  pid_t process_ = 0;  // that has made it
  std::optional<boost::asio::posix::stream_descriptor> news_;
  bool looking_ = false;   // look() will come
  bool watching_ = false;  // news_
  std::size_t busy_ = 0;   // streams with something under way
  std::unordered_set<Stream*> streams_;
  std::vector<Stream*> asking_;  // for a look
  std::vector<Stream*> asked_;
  std::vector<Uring::Completion> done_;
};

}  // namespace dexlock
