// Deletes the sealed records of earlier epochs. They are needed only to load the members of the
// next epoch, so they can go once every member has begun it. Each store keeps its record of the
// group, which redirects clients with an old list.
//
// Threads: as BlockingQueries.
#pragma once

#include <string>
#include <vector>

#include "client/admin/blocking_queries.hpp"
#include "protocol/paxos/group.hpp"

namespace dexlock {

// Asks the connected servers that have such records to delete them. Does nothing unless the
// handshakes show that all members of `group` have begun its epoch. Returns the servers' errors.
std::vector<std::string> drop_sealed_records(BlockingQueries& queries, const Group& group);

// Connects to the members and the former members first. If this fails, prune can delete them.
void drop_sealed_records(Runtime& runtime, Config config, const Group& group);

}  // namespace dexlock
