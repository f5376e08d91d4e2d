// A line to a lock server on which every answer is late, and the greeting perhaps later: a unix
// socket in front of its own.
#pragma once

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <list>
#include <string>
#include <thread>
#include <utility>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

class SlowLine {
 public:
  // From `path` to the server at `server`.
  SlowLine(std::string path, std::string server, std::chrono::milliseconds late,
           std::chrono::milliseconds greeting_late = {})
      : path_(std::move(path)),
        server_(std::move(server)),
        late_(late),
        greeting_late_(greeting_late),
        listener_(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    ::unlink(path_.c_str());  // An earlier line may have used the path.
    const sockaddr_un address = address_of(path_);
    EXPECT_EQ(::bind(listener_.get(), plain(address), sizeof address), 0);
    EXPECT_EQ(::listen(listener_.get(), 8), 0);
    thread_ = std::jthread([this](const std::stop_token& over) { go(over); });
  }

  // Returns the number of connections that have been accepted.
  [[nodiscard]] int connections() const { return connections_; }

 private:
  static sockaddr_un address_of(const std::string& path) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path.copy(address.sun_path, sizeof address.sun_path - 1);
    return address;
  }
  static const sockaddr* plain(const sockaddr_un& address) {
    return reinterpret_cast<const sockaddr*>(&address);  // NOLINT: the interface of sockets
  }

  void go(const std::stop_token& over) {
    std::list<std::jthread> lines;
    while (!over.stop_requested()) {
      pollfd call{.fd = listener_.get(), .events = POLLIN, .revents = 0};
      if (::poll(&call, 1, 20) == 1) {
        ++connections_;
        lines.emplace_back([this, client = UniqueFd(::accept(listener_.get(), nullptr, nullptr))](
                               const std::stop_token& end) { pass(client, end); });
      }
    }
  }

  void pass(const UniqueFd& client, const std::stop_token& over) const {
    const UniqueFd server(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_un address = address_of(server_);
    ::connect(server.get(), plain(address), sizeof address);
    std::chrono::milliseconds late = std::max(late_, greeting_late_);
    while (!over.stop_requested()) {
      std::array<pollfd, 2> ends{pollfd{client.get(), POLLIN, 0}, pollfd{server.get(), POLLIN, 0}};
      ::poll(ends.data(), ends.size(), 20);
      if (ends[0].revents != 0 && !copy(client, server)) {
        return;
      }
      if (ends[1].revents != 0) {
        std::this_thread::sleep_for(std::exchange(late, late_));
        if (!copy(server, client)) {
          return;
        }
      }
    }
  }

  static bool copy(const UniqueFd& from, const UniqueFd& to) {
    std::array<char, 65536> bytes{};
    const ssize_t got = ::read(from.get(), bytes.data(), bytes.size());
    return got > 0 &&
           ::send(to.get(), bytes.data(), static_cast<std::size_t>(got), MSG_NOSIGNAL) == got;
  }

  std::string path_;
  std::string server_;
  std::chrono::milliseconds late_;
  std::chrono::milliseconds greeting_late_;
  std::atomic<int> connections_ = 0;
  UniqueFd listener_;
  std::jthread thread_;  // the last: it uses the others
};

}  // namespace dexlock
