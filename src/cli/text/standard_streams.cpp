#include "cli/text/standard_streams.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

bool occupy_standard_streams() {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    const int unusable = fd == STDIN_FILENO ? O_WRONLY : O_RDONLY;
    if (::fcntl(fd, F_GETFD) < 0 && errno == EBADF && ::open("/dev/null", unusable) != fd) {
      return false;
    }
  }
  return true;
}

void leave_streams(std::initializer_list<int> streams) {
  const UniqueFd nothing(::open("/dev/null", O_RDWR | O_CLOEXEC));
  for (const int stream : streams) {
    ::dup2(nothing.get(), stream);
  }
}

}  // namespace dexlock
