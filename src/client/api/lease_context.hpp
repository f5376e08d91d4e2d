// What every lease of this process begins with: the configuration, this user's places, and who
// asks. It is read anew once a second at most, so that a program which takes locks all the time
// need not ask the disk each time.
//
// Threads: any.
#pragma once

#include <memory>

#include "client/ops/lease_preparation.hpp"

namespace dexlock {

// Errors: as ClientContext::load().
[[nodiscard]] Result<std::shared_ptr<const LeaseContext>> lease_context();

}  // namespace dexlock
