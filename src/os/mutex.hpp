// A mutex, and marks for the data that it guards: clang refuses code that reads or changes them
// while the mutex is not locked (-Wthread-safety). Other compilers overlook the marks.
//
//   Mutex mutex_;
//   std::size_t count_ GUARDED_BY(mutex_) = 0;
//   void add() REQUIRES(mutex_);                 // the caller has locked it
//   std::size_t count() const EXCLUDES(mutex_);  // locks it, so the caller must not have
//
//   MutexLock lock(mutex_);
//   changed_.wait(lock, [this]() REQUIRES(mutex_) { return count_ > 0; });
//
// clang checks neither constructors nor destructors, and cannot follow a lock that is moved.
//
// Threads:  any.
#pragma once

#include <mutex>

#ifdef __clang__
#define DEXLOCK_MARK(mark) __attribute__((mark))
#else
#define DEXLOCK_MARK(mark)
#endif
#define CAPABILITY(kind) DEXLOCK_MARK(capability(kind))
#define SCOPED_CAPABILITY DEXLOCK_MARK(scoped_lockable)
#define GUARDED_BY(mutex) DEXLOCK_MARK(guarded_by(mutex))
#define REQUIRES(...) DEXLOCK_MARK(requires_capability(__VA_ARGS__))
#define EXCLUDES(...) DEXLOCK_MARK(locks_excluded(__VA_ARGS__))
#define ACQUIRE(...) DEXLOCK_MARK(acquire_capability(__VA_ARGS__))
#define RELEASE(...) DEXLOCK_MARK(release_capability(__VA_ARGS__))

namespace dexlock {

class CAPABILITY("mutex") Mutex : public std::mutex {};

// Locked for as long as this lives, but for what lies between unlock() and lock().
class SCOPED_CAPABILITY MutexLock : public std::unique_lock<std::mutex> {
 public:
  explicit MutexLock(Mutex& mutex) ACQUIRE(mutex) : unique_lock(mutex) {}
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;
  ~MutexLock() RELEASE() {}
  void lock() ACQUIRE() { unique_lock::lock(); }
  void unlock() RELEASE() { unique_lock::unlock(); }
};

}  // namespace dexlock
