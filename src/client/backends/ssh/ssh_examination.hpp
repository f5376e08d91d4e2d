// Checks the ssh program and the SSH agent of this host.
//
// Threads: any.
#pragma once

#include "dexlock/examination.hpp"

namespace dexlock {

[[nodiscard]] Diagnosis examine_ssh();

}  // namespace dexlock
