// Decides whether the file of a `get-lock` owner is still needed, and removes it safely.
//
// Invariants:  a file is judged and removed only during its owner's turn, which all versions of
//              dex-lock take before they change it.
// Threads:     any. Never waits for a turn.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <string>

#include "base/instant.hpp"
#include "client/host/process_proof.hpp"

namespace dexlock {

// This is one moment on the clock of file times and on the boot clock, which cannot be set.
struct FileMoment {
  std::filesystem::file_time_type wall{};
  Nanoseconds boot{};
};

// Receives the time at which the file of an owner that holds nothing was written.
using KeepsIdleOwner = std::function<bool(std::filesystem::file_time_type)>;

// Removes the files in `owners/LOCK` that are no longer needed, and returns how many it removed. It
// examines a limited number of files and leaves the directory in place.
int remove_expired_owners(const std::filesystem::path& directory, const FileMoment& now,
                          const ProcessView& view, const KeepsIdleOwner& keeps_idle);

}  // namespace dexlock
