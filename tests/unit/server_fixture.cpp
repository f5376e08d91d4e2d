#include "unit/server_fixture.hpp"

namespace dexlock::testing {

std::string server_fixture(const std::string& kind) {
  return DEXLOCK_SOURCES "/tests/servers/" + kind;
}

}  // namespace dexlock::testing
