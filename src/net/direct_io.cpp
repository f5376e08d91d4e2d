#include "net/direct_io.hpp"

#include <boost/asio/post.hpp>
#include <utility>

namespace dexlock {

boost::asio::execution_context::id DirectIo::id;

DirectIo& DirectIo::of(boost::asio::io_context& loop) {
  return boost::asio::use_service<DirectIo>(loop);
}

DirectIo* DirectIo::find(boost::asio::io_context& loop) {
  return boost::asio::has_service<DirectIo>(loop) ? &of(loop) : nullptr;
}

// A change of the list also ends the loops over it below.
void DirectIo::add(Socket& socket) {
  sockets_.push_back(&socket);
  interrupt();
}

void DirectIo::remove(Socket& socket) {
  std::erase(sockets_, &socket);
  interrupt();
}

void DirectIo::expect_sockets(std::size_t count) {
  expected_ = count;
  interrupt();
}

bool DirectIo::begin(const Waker& waker) {
  if (sockets_.empty() || sockets_.size() != expected_ || waker.fd() < 0) {
    return false;
  }
  watched_.resize(sockets_.size() + 1);
  for (std::size_t at = 0; at < sockets_.size(); ++at) {
    watched_[at] = {.fd = sockets_[at]->idle_descriptor(), .events = POLLIN};
    if (watched_[at].fd < 0) {
      return false;
    }
  }
  watched_.back() = {.fd = waker.fd(), .events = POLLIN};
  waker_ = &waker;
  is_interrupted_ = false;
  runner_.store(std::this_thread::get_id(), std::memory_order_relaxed);
  return true;
}

bool DirectIo::run_one() {
  if (tasks_run_ < tasks_.size()) {
    std::exchange(tasks_[tasks_run_++], nullptr)();
    return true;
  }
  bool has_written = false;
  for (std::size_t at = 0; at < sockets_.size() && !is_interrupted_; ++at) {
    has_written |= sockets_[at]->write_now();
  }
  return has_written;
}

void DirectIo::read(std::chrono::milliseconds limit) {
  const auto count = static_cast<nfds_t>(watched_.size());
  if (::poll(watched_.data(), count, static_cast<int>(limit.count())) < 0) {
    interrupt();
    return;
  }
  if (watched_.back().revents != 0) {
    waker_->clear();
    interrupt();
  }
  for (std::size_t at = 0; at < sockets_.size() && !is_interrupted_; ++at) {
    if (watched_[at].revents != 0) {
      sockets_[at]->read_now();
    }
  }
}

void DirectIo::end() {
  runner_.store({}, std::memory_order_relaxed);
  for (std::size_t at = std::exchange(tasks_run_, 0); at < tasks_.size(); ++at) {
    post(std::move(tasks_[at]));
  }
  tasks_.clear();
  for (Socket* socket : sockets_) {
    socket->write_later();
  }
}

void DirectIo::post(Task&& task) {
  if (is_running()) {
    tasks_.push_back(std::move(task));
  } else {
    boost::asio::post(loop_, std::move(task));
  }
}

}  // namespace dexlock
