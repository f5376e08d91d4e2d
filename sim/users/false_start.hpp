// An operator begins `migrate --all`, abandons it before any lock has moved, and changes the epoch
// of the old group while some or all of its servers are still closed. A closed server cannot enter
// a new epoch, so that change must be refused before it seals any server.
//
// Threads: none.
#pragma once

#include <string>
#include <vector>

namespace dexlock::sim {

class Process;
class Server;

// Runs these commands in the body of `process`. The group of `servers` must never have begun a
// change. Afterwards, servers may still be closed and a change may be unfinished.
void run_false_start(Process& process, const std::vector<Server*>& servers,
                     const std::vector<std::string>& destination);

}  // namespace dexlock::sim
