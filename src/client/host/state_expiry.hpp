// Removes the files that a host keeps for each lock name or holder once they are old, or once there
// are too many. docs/internals/state-files.md gives the limits.
//
// Each step visits a few entries of each directory. The file `expiry` records where the next step
// continues, so that many short-lived processes share the work.
//
// Invariants:  the work of one step does not depend on the size of the directories;
//              losing or damaging `expiry` never removes the file of an owner that may hold a lock.
// Threads:     any. Never waits for another process, and ignores all errors.
#pragma once

#include <cstdint>
#include <filesystem>

#include "client/host/owner_files.hpp"

namespace dexlock {

struct ExpiryLimits {
  std::uint32_t idle = 500;        // This limits each kind of file that only saves a little time.
  std::uint32_t observed = 5'000;  // This limits the files that allow a takeover.
};

// Counts one write of a file in `seen`, and runs a step if one is due.
void expire_after_write(const std::filesystem::path& state_dir, bool is_new_name,
                        const FileMoment& now, const ExpiryLimits& limits = {});

}  // namespace dexlock
