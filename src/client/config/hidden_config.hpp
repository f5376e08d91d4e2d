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

struct IgnoredConfig {
  ConfigPlaces places;  // These places select only the ignored directory.
  std::string problem;  // This says which directory is ignored, and why.
  std::string remedy;
};

// Returns the ignored directories that may select other locks than `used`, as far as the files and
// the saved state in `state_dir` show. admit_request() asks their servers.
[[nodiscard]] std::vector<IgnoredConfig> ignored_configs(const ConfigPlaces& places,
                                                         const Config& used,
                                                         const StatePath& state_dir);

// Returns the conf/ of the library's installation if this is a C++ program with the default client.
// That installation's commands read it, but the program does not.
[[nodiscard]] std::vector<std::filesystem::path> library_config_dirs(const ConfigPlaces& places);
// The default is true. The dex-lock program is no application, even as an application's agent.
void set_is_cpp_application(bool is_application) noexcept;

}  // namespace dexlock
