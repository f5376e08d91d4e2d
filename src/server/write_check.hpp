// Finds out whether a store can still commit. A recent commit is proof enough. Otherwise the check
// makes a commit of its own, so that a full or failing disk is noticed on an idle server too.
//
// Threads: one.
#pragma once

#include <chrono>
#include <optional>

#include "store/embedded_acceptor.hpp"

namespace dexlock {

class WriteCheck {
 public:
  void note(const EmbeddedAcceptor::Transaction& transaction) {
    if (transaction.failed) {
      committed_.reset();
    } else if (transaction.changes > 0) {  // A heartbeat succeeds on a full disk too.
      committed_ = Clock::now();
    }
  }

  [[nodiscard]] Result<void> check(EmbeddedAcceptor& acceptor) {
    if (committed_ && Clock::now() - *committed_ < kRecent) {
      return {};
    }
    auto tried = acceptor.try_commit();
    committed_ = tried ? std::optional(Clock::now()) : std::nullopt;
    return tried;
  }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds kRecent{1};

  std::optional<Clock::time_point> committed_;
};

}  // namespace dexlock
