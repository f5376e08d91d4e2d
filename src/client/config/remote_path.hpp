// Where the lock servers keep their locks: the file remote_path, and the paths that may stand in it
// and in an entry of lock_servers.
//
// Releases up to 1.0 took the line of that file as it stood: with a byte-order mark, quotes, a
// comment or $HOME in it, it named another directory. Hosts that still have them must never lock
// there while others lock in the right place (src/client/backends/ssh/shell/store.sh sees to it),
// hence `literal` and misread_paths.
//
// Threads: pure functions.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

struct RemotePath {
  std::string path = ".dex-lock";
  std::string literal;  // where those releases look for the locks with the same file; empty: there

  friend bool operator==(const RemotePath&, const RemotePath&) = default;
};

Result<RemotePath> parse_remote_path_file(const std::filesystem::path& file,
                                          std::string_view bytes);

// A store's path on a server: absolute, or relative to the login directory (a leading ~/ says the
// same).
Result<std::string> parse_remote_path(std::string_view text);

// Where those releases keep the locks on hosts whose file means `path` and is written oddly.
std::vector<std::string> misread_paths(const std::string& path);

}  // namespace dexlock
