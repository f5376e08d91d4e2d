// bash and ksh93 run a script that has no #! line in a fork of themselves, without calling exec.
// This file tells such a script from a subshell, which must not become an owner of its own.
//
// Threads: any; reads the process table.
#pragma once

#include "client/host/program_role.hpp"
#include "os/platform/process_table.hpp"

namespace dexlock {

enum class ForkKind { subshell, script, unknown };

// `fork` is a process that has not called exec. The result is unknown for a fork of bash whose open
// files this user cannot see, and for a fork of ksh93 that runs the same script as its parent.
[[nodiscard]] ForkKind kind_of_fork(const ProcessStat& fork, const Program& program);

}  // namespace dexlock
