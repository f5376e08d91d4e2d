// Finds the problems that only the first use of a list of servers would show, without forming a
// group or leaving a store behind.
//
// Threads: the one that drives the queries.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "client/admin/blocking_queries.hpp"

namespace dexlock {

// Returns the problem of each server that has one. Requires that the servers have no group.
[[nodiscard]] std::map<std::size_t, std::string> check_first_use(BlockingQueries& queries);

}  // namespace dexlock
