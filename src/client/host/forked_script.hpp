// bash and ksh93 run a script that has no #! line in a fork of themselves, without calling exec.
// This file tells such a script from a subshell, which must not become an owner of its own.
//
// Threads: any; reads the process table.
#pragma once

#include "client/host/program_role.hpp"
#include "os/platform/process_table.hpp"

namespace dexlock {

// `fork` is a process that has not called exec. Two scripts cannot be recognized, and count as
// subshells: a fork of bash whose open files this user cannot see, and a fork of ksh93 that runs
// the same script as its parent.
[[nodiscard]] bool is_forked_script(const ProcessStat& fork, const Program& program);

}  // namespace dexlock
