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
    if (committed_ && acceptor.store().steady_now() - *committed_ < kRecent) {
      return {};
    }
    auto tried = acceptor.try_commit();
    committed_ = tried ? std::optional(acceptor.store().steady_now()) : std::nullopt;
    return tried;
  }

 private:
  static constexpr std::chrono::seconds kRecent{1};

  std::optional<std::chrono::nanoseconds> committed_;
};

}  // namespace dexlock
