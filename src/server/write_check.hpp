// Finds out whether a store has room for a new lock, with at most one successful test commit per
// second. The commits of clients prove nothing, because existing locks keep working on a full disk.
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
