#include "os/platform/abilities.hpp"

#include <sys/procctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>

#include "os/platform/processes.hpp"

namespace dexlock {

Abilities abilities() { return {.adopts_orphans = true, .kills_with_parent = true}; }

// EBUSY means that this process is a reaper already.
bool adopt_orphans() {
  return ::procctl(P_PID, ::getpid(), PROC_REAP_ACQUIRE, nullptr) == 0 || errno == EBUSY;
}

bool set_killed_with_parent(bool killed) {
  int signal = killed ? SIGKILL : 0;
  return ::procctl(P_PID, ::getpid(), PROC_PDEATHSIG_CTL, &signal) == 0;
}

}  // namespace dexlock
