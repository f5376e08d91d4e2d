// A pipe on which a child that does not share its parent's memory reports a failed exec.
//
// Threads: one for each object.
#pragma once

#include "os/platform/unique_fd.hpp"

namespace dexlock {

class ExecReport {
 public:
  // The child replaces the descriptors below `used_descriptors`.
  explicit ExecReport(int used_descriptors);

  // If this is false, the constructor has set errno.
  [[nodiscard]] bool is_open() const { return writing_.get() >= 0; }
  // The child calls this.
  void send(int error) const;
  // Returns the errno that the child has sent, or 0 if its exec has closed the pipe.
  [[nodiscard]] int receive();

 private:
  UniqueFd reading_;
  UniqueFd writing_;
};

}  // namespace dexlock
