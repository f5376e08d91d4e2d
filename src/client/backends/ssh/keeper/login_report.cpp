#include "client/backends/ssh/keeper/login_report.hpp"

#include <sys/file.h>
#include <unistd.h>

namespace dexlock {

void report_login(UniqueFd& report, std::string_view text) {
  if (report.get() < 0) {
    return;
  }
  static_cast<void>(!::write(report.get(), text.data(), text.size()));
  ::flock(report.get(), LOCK_UN);  // A forked child may still have the descriptor.
  report.reset();
}

}  // namespace dexlock
