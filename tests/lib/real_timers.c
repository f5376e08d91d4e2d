/* This is preloaded before libfaketime, which shifts absolute timerfd deadlines even on the
   monotonic clock. A real jump of the wall clock does not affect those timers. */
#include <sys/syscall.h>
#include <unistd.h>

int timerfd_settime(int fd, int flags, const void* value, void* previous) {
  return (int)syscall(SYS_timerfd_settime, fd, flags, value, previous);
}
