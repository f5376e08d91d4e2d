// Finds files in the source tree.
#pragma once

#include <string>

namespace dexlock {

// Returns the absolute path for one that is relative to the top of the tree.
std::string source_path(const std::string& relative);

// Returns the path of the program for a kind of server, such as "etcd".
std::string server_fixture(const std::string& kind);

}  // namespace dexlock
