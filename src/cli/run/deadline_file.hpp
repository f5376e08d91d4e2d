// Where a command that runs under a lock reads how long it has: a file that only lives as long as
// `run` does, so that nothing is left to clean.
//
// Threads: one writer; readers in any process of this user, or root.
#pragma once

#include <chrono>
#include <string>

#include "dexlock/error.hpp"
#include "os/platform/files.hpp"

namespace dexlock {

class DeadlineFile {
 public:
  // io: it could not be made.
  [[nodiscard]] static Result<DeadlineFile> create();

  [[nodiscard]] const std::string& path() const { return file_.path(); }

  // On the clock that runs through suspend. Never later than it is.
  void set(std::chrono::nanoseconds deadline) const;

 private:
  explicit DeadlineFile(ProcessFile file) : file_(std::move(file)) {}

  ProcessFile file_;
};

// not_permitted: it is another user's. io: there is no such file any more, or it is none.
[[nodiscard]] Result<std::chrono::nanoseconds> read_deadline(const std::string& path);

}  // namespace dexlock
