#include "unit/source_tree.hpp"

namespace dexlock {

std::string source_path(const std::string& relative) { return DEXLOCK_SOURCES "/" + relative; }

std::string server_fixture(const std::string& kind) { return source_path("tests/servers/" + kind); }

}  // namespace dexlock
