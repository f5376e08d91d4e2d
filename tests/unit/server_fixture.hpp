// Finds the programs in tests/servers, which start and control servers for all tests.
#pragma once

#include <string>

namespace dexlock::testing {

// Returns the path of the program for a kind of server, such as "etcd".
std::string server_fixture(const std::string& kind);

}  // namespace dexlock::testing
