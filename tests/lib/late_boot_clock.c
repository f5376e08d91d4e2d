/* If this is preloaded, the boot clock is 61 seconds behind until the file $CLOCK_CATCHES_UP exists. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const char* file;

__attribute__((constructor)) static void read_setting(void) { file = getenv("CLOCK_CATCHES_UP"); }

int clock_gettime(clockid_t clock, struct timespec* time) {
  const long result = syscall(SYS_clock_gettime, clock, time);
  if (result == 0 && clock == CLOCK_BOOTTIME && file != NULL && access(file, F_OK) != 0) {
    time->tv_sec -= 61;
  }
  return (int)result;
}
