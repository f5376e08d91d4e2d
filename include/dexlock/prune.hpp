// Removes unused locks from the lock servers. A removed lock can be used again, and its fencing
// tokens keep increasing. These are the calls behind `dex-lock prune`.
//
// Threads: one at a time for each object; the calls block.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "dexlock/api.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

struct PruneOptions {
  // A lock is kept if it has changed more recently than this, by any server's clock.
  std::chrono::seconds idle = std::chrono::days(7);
  // Also deletes the old copies of the locks that a reconfiguration has kept. They may be the only
  // record of a damaged lock's holder, value and done keys.
  bool delete_old_copies = false;
  // This is called often during run(), on the calling thread.
  std::function<void(std::size_t done, std::size_t total)> on_progress = {};
};

struct PrunedOutcome {
  std::string name;  // This is the name of the lock.
  std::optional<std::chrono::system_clock::time_point> last_success = {};
};

struct PrunePlan {
  std::size_t unused = 0;      // These locks will be removed.
  std::size_t recent = 0;      // These are free, but have not been idle for long enough.
  std::size_t in_use = 0;      // These have holders or waiters.
  std::size_t with_state = 0;  // These have a value, done keys, a freeze or similar state.
  std::vector<std::string> examples = {};  // These are the first few names that will be removed.
  std::size_t servers_with_old_copies = 0;
  std::vector<std::string> warnings = {};
  std::size_t unmatched = 0;  // These match none of the patterns, and are not counted above.
  // These job outcomes will be removed with their locks. They are sorted by name.
  std::vector<PrunedOutcome> outcomes = {};
};

struct Pruned {
  std::size_t removed = 0;
  std::size_t skipped = 0;  // These were used after the plan was made, or could not be read.
  std::vector<std::string> warnings = {};
};

class DEXLOCK_API Pruning {
 public:
  // Reads all locks and changes nothing. Every server of the group must take part.
  //   no_quorum   a server cannot be reached or has no vote
  //   bad_config  a server is too old, or denies access to the list of locks
  [[nodiscard]] static Result<std::unique_ptr<Pruning>> prepare(const PruneOptions& options);
  // Removes only locks that match one of the patterns, which work as in Inspector::locks(). An
  // empty list matches no lock. An empty pattern fails with bad_argument.
  [[nodiscard]] static Result<std::unique_ptr<Pruning>> prepare(
      const PruneOptions& options, const std::vector<std::string>& patterns);

  Pruning() = default;
  Pruning(const Pruning&) = delete;
  Pruning& operator=(const Pruning&) = delete;
  virtual ~Pruning() = default;

  [[nodiscard]] virtual const PrunePlan& plan() const = 0;
  // Carries out the plan. Call this once. If it fails or is interrupted, all locks keep working,
  // and a later prune does the rest.
  [[nodiscard]] virtual Result<Pruned> run() = 0;
};

}  // namespace dexlock
