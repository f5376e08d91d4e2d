// A buffer for async_read_some() that saves the system call with which Asio begins each read.
//
// Asio's epoll reactor is edge-triggered, so it tries every read before it waits. Between a reply
// and the next request, that attempt finds nothing. The reactor skips it if the previous read has
// reported that the socket is drained, but Asio's own read cannot detect that. This buffer selects
// a read that can.
//
// Asio has no public interface for this. With any other reactor, or with a version of Boost that
// has not been checked, this is an ordinary buffer.
#pragma once

#include <boost/asio/buffer.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/version.hpp>
#include <cerrno>

#include "os/platform/socket_reads.hpp"

namespace dexlock {

struct DrainingBuffer : boost::asio::mutable_buffer {};

}  // namespace dexlock

#if defined(BOOST_ASIO_HAS_EPOLL) && !defined(BOOST_ASIO_HAS_IO_URING) && BOOST_VERSION < 109200
template <>
inline boost::asio::detail::reactor_op::status
boost::asio::detail::reactive_socket_recv_op_base<dexlock::DrainingBuffer>::do_perform(
    reactor_op* base) {
  auto& read = *static_cast<reactive_socket_recv_op_base*>(base);
  const dexlock::SocketRead got = dexlock::read_socket(
      read.socket_, {static_cast<char*>(read.buffers_.data()), read.buffers_.size()});
  if (got.error == EAGAIN) {
    return not_done;
  }
  read.bytes_transferred_ = got.size;
  if (got.error != 0) {
    read.ec_.assign(got.error, error::get_system_category());
  } else if (got.size == 0) {
    read.ec_ = error::eof;
  }
  return got.is_drained ? done_and_exhausted : done;
}
#endif
