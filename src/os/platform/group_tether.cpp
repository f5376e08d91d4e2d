#include "os/platform/group_tether.hpp"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "os/platform/descriptors.hpp"

namespace dexlock {

// When one end of a pipe closes, Linux signals the owner of the other end. This process holds both
// ends, and the group owns both, so the order in which they close does not matter. The kernel keeps
// a reference to the group itself, so a reused process ID is never signalled.
std::unique_ptr<GroupTether> GroupTether::make([[maybe_unused]] pid_t group) {
#ifdef F_SETSIG
  const auto pipe = open_pipe();
  if (!pipe) {
    return nullptr;
  }
  const auto arm = [group](const UniqueFd& end, UniqueFd& kept) {
    // The pipe must not replace a closed standard stream, because a write would send the signal.
    kept.reset(::fcntl(end.get(), F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
    return ::fcntl(kept.get(), F_SETSIG, SIGKILL) == 0 &&
           ::fcntl(kept.get(), F_SETOWN, -group) == 0 && ::fcntl(kept.get(), F_SETFL, O_ASYNC) == 0;
  };
  auto tether = std::make_unique<GroupTether>();
  if (arm(pipe->first, tether->ends_[0]) && arm(pipe->second, tether->ends_[1])) {
    return tether;
  }
#endif
  return nullptr;
}

GroupTether::~GroupTether() {
  for (const UniqueFd& end : ends_) {
    ::fcntl(end.get(), F_SETFL, 0);
  }
}

}  // namespace dexlock
