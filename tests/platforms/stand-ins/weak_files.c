/* Gives the tools that preload it the weaknesses of the file operations of Cygwin or HP-UX.
 *
 * A rename or link opens its source, pauses, and then acts on that file under whatever name it has by then. fsync does
 * nothing on a directory, and needs a writable descriptor for a file.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int refuse(int error) {
  errno = error;
  return -1;
}

static void pause_briefly(void) {
  const char* longest = getenv("STAND_IN_PAUSE_US");
  srand((unsigned)getpid());
  usleep((unsigned)rand() % (longest == NULL ? 2000U : (unsigned)atoi(longest)));
}

static int act_on_open_file(long call, int from, const char* source, int to, const char* target,
                            unsigned flags) {
  const size_t length = strlen(source);
  if (length >= 2 && strcmp(source + length - 2, "/.") == 0) {
    return refuse(EINVAL);
  }
  const int file = openat(from, source, O_PATH | O_NOFOLLOW | O_CLOEXEC);
  if (file < 0) {
    return -1;
  }
  pause_briefly();
  char handle[64];
  char name[PATH_MAX] = "";
  snprintf(handle, sizeof handle, "/proc/self/fd/%d", file);
  const long result = readlink(handle, name, sizeof name - 1) < 0
                          ? -1
                          : syscall(call, AT_FDCWD, name, to, target, flags);
  const int error = errno;
  close(file);
  return result == 0 ? 0 : refuse(error);
}

int renameat2(int from, const char* source, int to, const char* target, unsigned flags) {
  return act_on_open_file(SYS_renameat2, from, source, to, target, flags);
}

int renameat(int from, const char* source, int to, const char* target) {
  return renameat2(from, source, to, target, 0);
}

int linkat(int from, const char* source, int to, const char* target, int flags) {
  return act_on_open_file(SYS_linkat, from, source, to, target, (unsigned)flags);
}

int fsync(int file) {
  struct stat status;
  if (fstat(file, &status) != 0) {
    return -1;
  }
#ifdef REFUSES_DIRECTORIES /* HP-UX defines fsync only for ordinary files. */
  if (S_ISDIR(status.st_mode)) {
    return refuse(EINVAL);
  }
#endif
  if (S_ISDIR(status.st_mode)) {
    return 0;
  }
  return (fcntl(file, F_GETFL) & O_ACCMODE) == O_RDONLY ? refuse(EACCES)
                                                        : (int)syscall(SYS_fsync, file);
}
