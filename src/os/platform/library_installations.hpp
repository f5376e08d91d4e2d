// Finds the installation of dex-lock that a program was linked against.
//
// Threads: any.
#pragma once

#include <filesystem>
#include <vector>

namespace dexlock {

// Returns prefixes, such as /opt/dex for /opt/dex/lib/libdexlock.so. A static library is known by
// its plugin directory in the library search path, which only glibc reports.
[[nodiscard]] std::vector<std::filesystem::path> library_installations();

// Returns the directories that dlopen() searches for this code, or none without glibc.
[[nodiscard]] std::vector<std::filesystem::path> library_search_path();

}  // namespace dexlock
