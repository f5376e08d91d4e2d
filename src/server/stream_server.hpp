// Serves one client on a pair of streams, as dex-lock does on an SSH server.
//
// Threads: one.
#pragma once

#include <filesystem>

namespace dexlock {

// Serves the store at `path` on the descriptors until end of input. The exit status of the process.
[[nodiscard]] int serve_streams(const std::filesystem::path& path, int in, int out);

}  // namespace dexlock
