// A place of a test's own for real locks, kept by native lock servers on a thread of this process:
// they tell of changes.
#pragma once

#include <stdlib.h>

#include <boost/asio/io_context.hpp>
#include <latch>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "scratch_directory.hpp"
#include "server/lock_server.hpp"

namespace dexlock {

class ServedPlace {
 public:
  // `on_log` hears of each request, on the servers' thread.
  explicit ServedPlace(int servers = 3, std::function<void(const std::string&)> on_log = {})
      : on_log_(std::move(on_log)), loop_(1) {
    std::string list;
    for (int number = 1; number <= servers; ++number) {
      list += address(number) + '\n';
    }
    const auto file = scratch_.write("conf/lock_servers", list);
    ::setenv("DEXLOCK_CONF", file.parent_path().c_str(), 1);
    ::setenv("DEXLOCK_STATE", (scratch_.path() / "state").c_str(), 1);
    std::latch opened(1);
    thread_ = std::thread([&, servers] {
      std::vector<std::unique_ptr<LockServer>> running;
      for (int number = 1; number <= servers; ++number) {
        running.push_back(open(number));
      }
      opened.count_down();
      loop_.run();
    });
    opened.wait();
  }
  ~ServedPlace() {
    loop_.stop();
    thread_.join();
    ::unsetenv("DEXLOCK_CONF");
    ::unsetenv("DEXLOCK_STATE");
  }
  ServedPlace(const ServedPlace&) = delete;
  ServedPlace& operator=(const ServedPlace&) = delete;

  [[nodiscard]] std::string socket(int number) const { return store(number) + ".socket"; }

 private:
  [[nodiscard]] std::string store(int number) const {
    return scratch_.path() / ("server" + std::to_string(number));
  }
  [[nodiscard]] std::string address(int number) const { return "unix:" + socket(number); }

  std::unique_ptr<LockServer> open(int number) {
    LockServerOptions options{.store = store(number), .version = "test"};
    options.on_lock = on_log_;
    options.log_requests = true;
    const auto parsed = parse_socket_address(address(number));
    EXPECT_TRUE(parsed) << parsed.error().text;
    options.listen.push_back(*parsed);
    auto server = LockServer::open(loop_, std::move(options));
    EXPECT_TRUE(server) << server.error().text;
    return std::move(*server);
  }

  std::function<void(const std::string&)> on_log_;
  ScratchDirectory scratch_;
  boost::asio::io_context loop_;
  std::thread thread_;
};

}  // namespace dexlock
