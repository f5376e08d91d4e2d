// packaging/cross-libraries compiles LMDB with this header, which replaces LMDB's two mutexes.
//
// LMDB keeps its mutexes in the file lock.mdb, in the format of the C library. A program that uses
// musl and one that uses glibc would misread each other's mutexes and hang when they share a store.
// On macOS and FreeBSD, LMDB uses semaphores instead, which stay locked if their owner is killed.
//
// The replacement is a robust futex in glibc's layout, so both kinds of program exclude each other
// and notice when an owner has died. dex-lock takes these mutexes under its own write lock, so they
// are almost never contended, and a waiter simply polls.
//
// macOS, FreeBSD and qemu-user have no robust futexes. There, a file lock provides the exclusion,
// and a held mutex already contains the value that means that its owner has died.
#pragma once

#define _GNU_SOURCE 1
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>
#include <string.h>
#include <unistd.h>
#ifdef __linux__
#include <linux/futex.h>
#include <sys/syscall.h>
#endif

// The state of a mutex is the thread ID of its owner and two flags, as Linux defines them.
#define STORE_MUTEX_OWNER 0x3fffffffU
#define STORE_MUTEX_OWNER_DIED 0x40000000U
#define STORE_MUTEX_WAITERS 0x80000000U
// This is glibc's kind for a robust mutex that is shared between processes.
#define STORE_MUTEX_KIND (16U | 128U)

typedef struct StoreLink {
  struct StoreLink* volatile next;
} StoreLink;

typedef struct {
  atomic_uint state;
  unsigned unused[3];
  unsigned kind;
  void* unused_link;
  StoreLink link;
#if defined(__aarch64__)
  void* padding;
#elif !defined(__x86_64__)
#error "Add the size of glibc's pthread_mutex_t on this processor."
#endif
} StoreMutex;

// This is the kernel's robust_list_head. It lists the mutexes that the thread holds, and is
// registered only while there are any. musl registers its own only for shared mutexes, which
// dex-lock does not use.
static _Thread_local struct {
  StoreLink list;
  long state_offset;
  StoreLink* volatile pending;
} store_held;

static inline int store_holds_none(void) {
  return store_held.list.next == NULL || store_held.list.next == &store_held.list;
}

// Returns the ID of this thread, or 0 if the kernel will not mark its mutexes when it dies.
static inline unsigned store_watch_thread(void) {
#ifdef __linux__
  if (store_holds_none()) {
    store_held.list.next = &store_held.list;
    store_held.state_offset = -(long)offsetof(StoreMutex, link);
    if (syscall(SYS_set_robust_list, &store_held, sizeof store_held) != 0) {
      return 0;
    }
  }
  return (unsigned)syscall(SYS_gettid);
#else
  return 0;
#endif
}

// LMDB locks the bytes of lock.mdb at offset 0 and at process IDs, which are far below these.
static inline int store_lock_byte(StoreMutex* mutex, int fd, short type) {
  struct flock byte = {.l_type = type, .l_whence = SEEK_SET, .l_len = 1};
  byte.l_start = ((off_t)1 << 40) + (off_t)((size_t)mutex % 4096);
  while (fcntl(fd, F_SETLKW, &byte) != 0) {
    if (errno != EINTR) {
      return errno;
    }
  }
  return 0;
}

static inline int store_mutex_init(StoreMutex* mutex) {
  memset(mutex, 0, sizeof *mutex);
  mutex->kind = STORE_MUTEX_KIND;
  return 0;
}

// Returns 0 or EOWNERDEAD if the caller now holds the mutex.
static inline int store_mutex_lock(StoreMutex* mutex, int fd) {
  if (mutex->kind != STORE_MUTEX_KIND) {
    return EINVAL;  // A program with a third format is using the store.
  }
  const unsigned thread = store_watch_thread();
  const int error = thread == 0 ? store_lock_byte(mutex, fd, F_WRLCK) : 0;
  if (error != 0) {
    return error;
  }
  const unsigned held = thread == 0 ? STORE_MUTEX_OWNER_DIED : thread;
  unsigned before = 0;
  for (;; usleep(1000)) {
    before = atomic_load(&mutex->state);
    if ((before & STORE_MUTEX_OWNER) == 0) {
      store_held.pending = &mutex->link;
      if (atomic_compare_exchange_strong(&mutex->state, &before,
                                         held | (before & STORE_MUTEX_WAITERS))) {
        break;
      }
      store_held.pending = NULL;
    }
  }
  if (thread != 0) {
    mutex->link.next = store_held.list.next;
    store_held.list.next = &mutex->link;
  }
  store_held.pending = NULL;
  return (before & STORE_MUTEX_OWNER_DIED) != 0 ? EOWNERDEAD : 0;
}

static inline void store_mutex_unlock(StoreMutex* mutex, int fd) {
  if (store_holds_none()) {
    unsigned held = STORE_MUTEX_OWNER_DIED;
    atomic_compare_exchange_strong(&mutex->state, &held, 0);
    store_lock_byte(mutex, fd, F_UNLCK);
    return;
  }
#ifdef __linux__
  if ((atomic_load(&mutex->state) & STORE_MUTEX_OWNER) != (unsigned)syscall(SYS_gettid)) {
    return;  // This is a forked child of the owner.
  }
  StoreLink* previous = &store_held.list;
  while (previous->next != &mutex->link) {
    previous = previous->next;
  }
  store_held.pending = &mutex->link;
  previous->next = mutex->link.next;
  if ((atomic_exchange(&mutex->state, 0) & STORE_MUTEX_WAITERS) != 0) {
    syscall(SYS_futex, &mutex->state, FUTEX_WAKE, INT_MAX, NULL, NULL, 0);
  }
  store_held.pending = NULL;
  if (store_holds_none()) {
    syscall(SYS_set_robust_list, NULL, sizeof store_held);
  }
#endif
}

// packaging/cross-libraries removes LMDB's own definitions of these.
typedef StoreMutex mdb_mutex_t[1];
typedef StoreMutex* mdb_mutexref_t;
#define LOCK_MUTEX0(mutex) store_mutex_lock(mutex, env->me_lfd)
#define UNLOCK_MUTEX(mutex) store_mutex_unlock(mutex, env->me_lfd)
#define mdb_mutex_consistent(mutex) 0
#define pthread_mutexattr_setpshared(attributes, value) 0
#define pthread_mutexattr_setrobust(attributes, value) 0

#ifdef __APPLE__
// On macOS, fsync() does not flush the drive's cache.
#define fsync(fd) fcntl(fd, F_FULLFSYNC)
#endif
