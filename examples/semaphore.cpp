// Limits downloads to four at a time across all hosts. Each download holds one of the lock's four
// permits while it runs.
#include <dexlock/client.hpp>
#include <iostream>

int main() {
  const auto locks = dexlock::Client::connect();  // Uses the same servers as the dex-lock command.
  if (!locks) {
    std::cerr << locks.error().text << '\n';
    return 1;
  }
  using Mode = dexlock::Sharing::Mode;
  const auto permit = locks->acquire({
      .name = "downloads",
      .sharing = {.mode = Mode::permits, .permits = 1, .of = 4},
      .wait = std::chrono::minutes(5),
  });
  if (!permit) {
    std::cerr << permit.error().text << '\n';
    return 1;
  }
  std::cout << "downloading; safe for "
            << std::chrono::duration_cast<std::chrono::seconds>((*permit)->remaining()).count()
            << " s without another renewal\n";
  return 0;
}
