// Lets a command complete the wait after a PostgreSQL failover, or the announcement of a longer
// timeout, despite --try and --wait.
//
// Threads: any.
#pragma once

namespace dexlock {

// A program adds up its waits over many requests. A command in a new container has only one, and
// would never get the lock. Such a command calls this before its request.
void ignore_limits_after_failover();

}  // namespace dexlock
