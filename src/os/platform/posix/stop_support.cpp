#include "os/platform/stop_support.hpp"

#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>

#include "os/platform/process_table.hpp"

namespace dexlock {

Result<void> check_stop_support() {
  const auto own = ::kill(::getpid(), 0) == 0 ? read_own_stat() : std::nullopt;
  if (own && own->pid == ::getpid()) {
    return {};
  }
  return fail(Errc::io, std::string(kCannotStop) +
                            "this process cannot list or signal processes; allow both in the "
                            "sandbox that dex-lock runs in");
}

}  // namespace dexlock
