/* This is preloaded with libfaketime, so that the system call returns the fake time too, as on a
   machine whose clocks have really advanced. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <sys/syscall.h>
#include <time.h>

long syscall(long number, long a, long b, long c, long d, long e, long f) {
  if (number == SYS_clock_gettime) {
    return clock_gettime((clockid_t)a, (struct timespec*)b);
  }
  long (*const next)(long, ...) = dlsym(RTLD_NEXT, "syscall");
  return next(number, a, b, c, d, e, f);
}
