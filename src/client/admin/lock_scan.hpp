// Reads all locks from the servers that vote, a batch at a time. It takes the states from their
// pages where it can, and otherwise reads each lock. Only one page for each server and one batch of
// records are in memory at once, but a server that cannot list in order sends all names together.
//
// A state may be as old as the scan. It is not a vote, so a caller that changes a lock has to use
// the protocol for that.
//
// Threads: as BlockingQueries.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "client/admin/blocking_queries.hpp"
#include "client/admin/lock_sights.hpp"
#include "dexlock/examination.hpp"

namespace dexlock {

struct ServerScan {
  bool listed = false;                  // The server has sent all of its names.
  std::size_t names = 0;                // that match the pattern
  std::size_t failures = 0;             // Requests that it answered with a fault.
  std::vector<Fault> faults;            // the first few of them
  std::vector<std::string> unreadable;  // It failed to return these locks, but did not deny them.
  bool only_denied = true;              // Every fault was a refusal by the permissions.
  std::size_t names_at_once = 0;        // See LockPage.

  // Returns a warning if the server has half as many names as a client can list.
  [[nodiscard]] std::optional<Diagnosis> limit_warning() const;
};

using LockVisitor = std::function<void(const std::string& name, const std::vector<ShownState>&)>;

// The records of finished keys are stored like locks, but reports do not show them.
enum class KeyRecords { hidden, included };

// Calls `visit` in the order of names for each lock that matches the shell pattern and that at
// least one server could read. Returns one entry for each configured server.
[[nodiscard]] std::vector<ServerScan> scan_locks(BlockingQueries& queries,
                                                 const std::string& pattern,
                                                 const LockVisitor& visit,
                                                 KeyRecords keys = KeyRecords::hidden);

}  // namespace dexlock
