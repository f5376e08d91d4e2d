// Elects one leader among several processes. `election lead ADDRESS` waits to become the leader,
// and then serves the requests on its standard input. If it loses the lock, it steps down and exits
// with status 1. `election watch` prints the current leader. Both exit at the end of their input.
#include <poll.h>
#include <unistd.h>

#include <array>
#include <dexlock/client.hpp>
#include <iostream>
#include <limits>
#include <string>

namespace {

int serve(const dexlock::Lease& leadership) {
  std::array events{pollfd{STDIN_FILENO, POLLIN, 0}, pollfd{leadership.loss_fd(), POLLIN, 0}};
  std::array<char, 4096> request{};
  while (true) {
    const int ready = poll(events.data(), events.size(), -1);
    // After a pause of this process, a request can arrive before the notification of a loss.
    if (!leadership.holds()) {
      std::cerr << "stepping down: " << leadership.loss() << '\n';
      return 1;
    }
    if (ready > 0 && events[0].revents != 0) {
      if (read(STDIN_FILENO, request.data(), request.size()) <= 0) {
        return 0;
      }
      std::cout << "serving a request with token " << leadership.token() << std::endl;
    }
  }
}

int lead(const dexlock::Client& locks, const std::string& address) {
  // The stop timeout is the time to finish the current request.
  const auto leadership =
      locks.campaign({.name = "leader", .stop_timeout = std::chrono::seconds(5)}, address);
  if (!leadership) {
    std::cerr << leadership.error().text << '\n';
    return 1;
  }
  std::cout << "leading with token " << (*leadership)->token() << std::endl;
  return serve(**leadership);  // The leader resigns when the lease is destroyed.
}

int watch(const dexlock::Client& locks) {
  const auto observer = locks.observe("leader", [](const auto& leader) {
    std::cout << "leader: " << (leader ? leader->value : "nobody") << std::endl;
  });
  if (!observer) {
    std::cerr << observer.error().text << '\n';
    return 1;
  }
  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  const auto locks = dexlock::Client::connect();  // Uses the same servers as the dex-lock command.
  if (!locks) {
    std::cerr << locks.error().text << '\n';
    return 1;
  }
  const std::string what = argc > 1 ? argv[1] : "";
  if (what == "lead" && argc == 3) {
    return lead(*locks, argv[2]);
  }
  if (what == "watch" && argc == 2) {
    return watch(*locks);
  }
  std::cerr << "usage: election lead ADDRESS | election watch\n";
  return 64;
}
