// The bytes of a connected socket, read and written by the event loop's reactor (one system call or
// more for each read and write) or by its SocketRing (one for all sockets in a turn of the loop).
//
// Invariants:  its user hears nothing from inside a call, and nothing after close(). One write is
//              under way at a time, so what is written stays in order. The user is kept alive by
//              what is under way.
// Threads:     all on the thread that runs the event loop.
// Never does:  block, raise SIGPIPE.
#pragma once

#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/system/error_code.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace boost::asio {
class io_context;
}

namespace dexlock {

class SocketStream {
 public:
  class User : public std::enable_shared_from_this<User> {
   public:
    virtual ~User() = default;
    // The view ends with the call. An error, of which the end is one: nothing more comes.
    virtual void on_read(const boost::system::error_code& ec, std::string_view bytes) = 0;
    // The time for write(), as asked for.
    virtual void on_write_turn() = 0;
    // What write() has left behind has left, too, or cannot.
    virtual void on_written(const boost::system::error_code& ec) = 0;
  };

  // Owned by its user.
  static std::unique_ptr<SocketStream> make(boost::asio::io_context& loop,
                                            boost::asio::generic::stream_protocol::socket socket,
                                            User& user);
  virtual ~SocketStream() = default;

  // Runs `work`, and then calls on_write_turn() for the reactor's streams that have asked for it
  // meanwhile. The loop would poll its sockets first. Call this only between tasks of the loop.
  static void write_after(const std::function<void()>& work) noexcept;

  // Some bytes, when there are any. More than that may come, until rest().
  virtual void read() = 0;
  // No bytes for now; what is on its way still comes.
  virtual void rest() = 0;
  // on_write_turn() is called after all tasks that are ready in the loop, except in write_after().
  virtual void ask_to_write() = 0;
  // Takes all bytes out of the string; only in on_write_turn(), while nothing is unsent. True: they
  // have left, and on_written() does not come.
  virtual bool write(std::string& bytes) = 0;
  [[nodiscard]] virtual std::size_t unsent() const = 0;
  // `last` leaves first, as far as the peer takes it at once and nothing is unsent.
  virtual void close(std::string_view last) = 0;
};

}  // namespace dexlock
