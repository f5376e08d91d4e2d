// An exclusive lock on a file, taken only if it is free. The file is created if it is missing.
//
// Threads: one at a time.
#pragma once

#include <fcntl.h>
#include <sys/file.h>

#include <filesystem>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

class TryFlock {
 public:
  explicit TryFlock(const std::filesystem::path& file)
      : fd_(::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600)),
        is_locked_(::flock(fd_.get(), LOCK_EX | LOCK_NB) == 0) {}
  TryFlock(const TryFlock&) = delete;
  TryFlock& operator=(const TryFlock&) = delete;
  // Closing the file would not unlock it if another thread has forked in the meantime.
  ~TryFlock() { ::flock(fd_.get(), LOCK_UN); }

  explicit operator bool() const { return is_locked_; }

 private:
  UniqueFd fd_;
  bool is_locked_;
};

}  // namespace dexlock
