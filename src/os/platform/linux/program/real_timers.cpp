// Keeps the timers of a program working under `faketime --exclude-monotonic`.
//
// libfaketime shifts every absolute timerfd deadline as if it were on the wall clock. That would
// delay BootTimer, which stops a command when its lease expires, and every Asio timer that is
// already due. A definition in the program takes precedence over a preloaded one.
//
// Only our programs link this file, because a library must not replace its user's functions.
#include <sys/syscall.h>
#include <unistd.h>

#include <ctime>

// This file omits <sys/timerfd.h>, because glibc and musl differ in its exception specification.
extern "C" int timerfd_settime(int fd, int flags, const itimerspec* value, itimerspec* previous);

int timerfd_settime(int fd, int flags, const itimerspec* value, itimerspec* previous) {
  return static_cast<int>(::syscall(SYS_timerfd_settime, fd, flags, value, previous));
}
