// Tests whether this client can write a new lock to each server. This one test serves status,
// doctor, check, top, the dashboard and the metrics.
//
// Invariants:  a server passes only by answering TryCommit with CommitTook.
// Threads:     as BlockingQueries.
#pragma once

#include <chrono>
#include <cstddef>
#include <expected>
#include <map>
#include <span>
#include <string>

#include "client/admin/blocking_queries.hpp"

namespace dexlock {

struct WriteFailure {
  std::string text;
  bool is_denied = false;  // This client lacks the permission, but others may be able to write.
};

// This is the duration of the write, or the reason why the client cannot write.
using WriteResult = std::expected<std::chrono::nanoseconds, WriteFailure>;

class WriteProbe {
 public:
  // A store is tested again only when its result is `reuse_for` old.
  explicit WriteProbe(std::chrono::milliseconds reuse_for = {}) : reuse_for_(reuse_for) {}

  // Tests these connected servers concurrently. A server that loses its connection has no result.
  [[nodiscard]] std::map<std::size_t, WriteResult> run(BlockingQueries& queries,
                                                       std::span<const std::size_t> servers);

 private:
  struct Recent {
    WriteResult result;
    SteadyTime expires;
  };

  std::chrono::milliseconds reuse_for_;
  std::map<std::string, Recent> recent_;  // The key names the server and its store.
};

}  // namespace dexlock
