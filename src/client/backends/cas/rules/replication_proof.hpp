// A database shows a commit whose wait for the standby was canceled, although a failover may lose
// it. If holders keep their locks in a failover, no lease may therefore begin or continue on a read
// alone. This class decides when a client must first write the key, which replicates what it read.
//
// Threads: none.
#pragma once

#include <set>
#include <string>

#include "client/backends/cas/rules/stored_lock.hpp"

namespace dexlock {

// Returns true if the reply confirms a change or a renewal.
[[nodiscard]] bool confirms_write(const Reply& reply);

class ReplicationProof {
 public:
  // `mailbox` is that of this process.
  void on_read(const StoredLock& lock, const std::string& mailbox);
  void on_written(const StoredLock& lock, const std::string& mailbox);
  // Returns true if the lock may have been handed to this process since its latest write.
  [[nodiscard]] bool is_needed_for(const StoredLock& lock) const;

 private:
  std::set<ClientId> others_;  // These waiters and holders belong to other processes.
  FencingToken proven_;        // This is the highest holder that this process has written.
};

}  // namespace dexlock
