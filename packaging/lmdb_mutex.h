// packaging/cross-libraries compiles LMDB with this header, which replaces LMDB's two mutexes.
//
// LMDB keeps its mutexes in the file lock.mdb, in the format of the C library. A program that uses
// musl and one that uses glibc would misread each other's mutexes and hang when they share a store.
// On macOS and FreeBSD, LMDB uses semaphores instead, which stay locked if their owner is killed.
//
// dex-lock takes LMDB's mutexes only while it holds its own write lock (see lmdb_env.hpp),
// so they never have to exclude anybody. Their remaining job is to report that the previous owner
// died, because LMDB must then repair lock.mdb. The replacement does only that, in glibc's format.
// While the mutex is held, it already contains the value that Linux writes when an owner dies.
#pragma once

#define _GNU_SOURCE 1
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
  kOwnerDied = 0x40000000,     // This is FUTEX_OWNER_DIED.
  kRobustAndShared = 16 | 128  // This is glibc's kind for the attributes that LMDB requests.
};

typedef struct {
  _Alignas(8) atomic_uint state;
  unsigned owner[3];
  unsigned kind;
#if defined(__x86_64__)
  unsigned rest[5];
#elif defined(__aarch64__)
  unsigned rest[7];
#else
#error "Add the size of glibc's pthread_mutex_t on this processor."
#endif
} StoreMutex;

static inline int store_mutex_init(StoreMutex* mutex) {
  memset(mutex, 0, sizeof *mutex);
  mutex->kind = kRobustAndShared;
  return 0;
}

static inline int store_mutex_lock(StoreMutex* mutex) {
  if (mutex->kind != kRobustAndShared) {
    return EINVAL;  // A program with a third format is using the store.
  }
  return atomic_exchange(&mutex->state, kOwnerDied) == 0 ? 0 : EOWNERDEAD;
}

static inline int store_mutex_unlock(StoreMutex* mutex) {
  memset(mutex->owner, 0, sizeof mutex->owner);
  atomic_store(&mutex->state, 0);
  return 0;
}

#define pthread_mutex_t StoreMutex
#define pthread_mutex_init(mutex, attributes) store_mutex_init(mutex)
#define pthread_mutex_lock store_mutex_lock
#define pthread_mutex_unlock store_mutex_unlock
#define pthread_mutex_consistent(mutex) 0
#define pthread_mutex_destroy(mutex) 0
#define pthread_mutexattr_setpshared(attributes, value) 0
#define pthread_mutexattr_setrobust(attributes, value) 0
// Only a compacting mdb_env_copy2() waits for a condition, and dex-lock never calls it.
#define pthread_cond_wait(condition, mutex) abort()

#ifdef __APPLE__
// On macOS, fsync() does not flush the drive's cache.
#define fsync(fd) fcntl(fd, F_FULLFSYNC)
#endif
