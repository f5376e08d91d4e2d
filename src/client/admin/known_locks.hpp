// Reads every lock from the servers of a group before its members change, to find out how much
// there is to copy, which locks are held, and what cannot be read.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "client/admin/blocking_queries.hpp"
#include "lease/timing.hpp"
#include "lock/record.hpp"

namespace dexlock {

struct KnownLocks {
  std::vector<std::string> names;  // sorted
  std::uint64_t bytes = 0;         // of one copy of all records
  std::map<std::string, std::vector<Holder>> held;
  Nanoseconds longest_lease{};  // This is the longest time after which any holder has stopped.
  std::map<std::string, std::vector<std::size_t>> damaged_on;  // Maps a lock to servers.
  std::map<std::size_t, std::string> unreadable;  // Maps a server to the reason why it failed.
  bool has_damage = false;                        // A lock or a list of names is damaged.
};

using SurveyProgress = std::function<void(std::size_t done, std::size_t total)>;

// Reads from servers that vote, and from servers that keep the locks of an epoch that has ended.
// The BlockingQueries must have no requests in flight.
[[nodiscard]] KnownLocks known_locks(BlockingQueries& queries, std::span<const std::size_t> servers,
                                     const SurveyProgress& on_progress);

}  // namespace dexlock
