#include "os/platform/own_pid.hpp"

#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <new>

namespace dexlock {
namespace {

using CachedPid = std::atomic<pid_t>;

// The kernel clears this page in every child, even if the fork has bypassed the C library.
CachedPid* map_cached_pid() {
  constexpr std::size_t kBytes = sizeof(CachedPid);
  void* page = ::mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (page == MAP_FAILED) {
    return nullptr;
  }
  // An emulator that accepts invalid advice may ignore valid advice too.
  if (::madvise(page, kBytes, -1) == 0 || ::madvise(page, kBytes, MADV_WIPEONFORK) != 0) {
    ::munmap(page, kBytes);
    return nullptr;
  }
  return new (page) CachedPid(0);
}

}  // namespace

// No thread waits for the page, because a child could inherit that wait.
pid_t own_pid() {
  static std::atomic<bool> has_tried = false;
  static std::atomic<CachedPid*> page = nullptr;
  CachedPid* const cached = page;
  if (cached == nullptr) {
    if (!has_tried.exchange(true)) {
      page = map_cached_pid();
    }
    return ::getpid();
  }
  if (*cached == 0) {
    *cached = ::getpid();
  }
  return *cached;
}

}  // namespace dexlock
