# A watchdog device for one test: a file, and a small library that answers for it; a real one would reset the machine.
#
#   watchdog_device   makes $PLACE/device; "${WITH[@]}" COMMAND... runs COMMAND with it
#   meals             prints what has been written to it, a letter each: f food, V disarmed
#
# To be loaded after place.bash.

watchdog_device() {
  : >"$PLACE/device"
  cat >"$PLACE/answers.c" <<'EOF'
#include <linux/watchdog.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>
static int set;
int ioctl(int fd, unsigned long request, ...) {
  va_list arguments;
  va_start(arguments, request);
  void* argument = va_arg(arguments, void*);
  va_end(arguments);
  const char* least = getenv("WATCHDOG_LEAST");
  if (request == WDIOC_GETSUPPORT) {
    *(struct watchdog_info*)argument =
        (struct watchdog_info){.options = WDIOF_SETTIMEOUT | (getenv("WATCHDOG_PLAIN") ? 0 : WDIOF_MAGICCLOSE)};
    if (getenv("WATCHDOG_NAME")) strcpy((char*)((struct watchdog_info*)argument)->identity, getenv("WATCHDOG_NAME"));
    return 0;
  }
  if (request == WDIOC_SETTIMEOUT) {
    set = *(int*)argument;
    set = least != 0 && atoi(least) > set ? atoi(least) : set;
    return 0;
  }
  if (request == WDIOC_GETTIMEOUT) {
    *(int*)argument = set;
    return 0;
  }
  return (int)syscall(SYS_ioctl, fd, request, argument);
}
EOF
  cc -shared -fPIC -o "$PLACE/answers.so" "$PLACE/answers.c"
  # shellcheck disable=SC2034 # for the tests
  WITH=(env LD_PRELOAD="$PLACE/answers.so")
}

meals() {
  tr '\0' f <"$PLACE/device"
}
