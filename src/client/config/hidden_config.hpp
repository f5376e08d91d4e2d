// Only the first directory in the search order is used. A forgotten one can hide the configuration
// that other users and hosts rely on, so that two jobs hold the same lock.
//
// Threads: any; reads files.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "client/config/config.hpp"
#include "client/host/host_state.hpp"

namespace dexlock {

// Returns a warning for each later directory that would select other locks than `used`. The saved
// state in `state_dir` shows whether two different spellings have led to the same group.
[[nodiscard]] std::vector<std::string> hidden_config_warnings(const ConfigPlaces& places,
                                                              const Config& used,
                                                              const StatePath& state_dir);

// Applies that comparison to one directory. Returns false if `dir` has no configuration.
[[nodiscard]] bool selects_other_locks(const std::filesystem::path& dir, const ConfigPlaces& places,
                                       const Config& used, const StatePath& state_dir);

}  // namespace dexlock
