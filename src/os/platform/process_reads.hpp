// Distinguishes a process that is gone from one that could not be read.
//
// The functions that read processes and control groups return nothing in both cases. Code that
// concludes from such a result that work has ended must create a ReadFailures first, and check it
// afterward.
//
// Threads: any. A ReadFailures covers the reads of the thread that created it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <limits>
#include <optional>
#include <string>

namespace dexlock {

class ReadFailures {
 public:
  ReadFailures();

  // Returns true if a read has failed since this object was created.
  [[nodiscard]] bool any() const;
  // Describes the latest failure, such as "Too many open files".
  [[nodiscard]] static std::string reason();

 private:
  std::uint64_t earlier_failures_;
};

void record_read_failure(int error);

// Returns true if this errno means that the process is gone, or is hidden from this user.
[[nodiscard]] bool means_gone_or_hidden(int error);
[[nodiscard]] bool means_out_of_descriptors(int error);

// Reads a file that describes a process or a control group, with a spare descriptor if necessary.
// It records every failure that does not mean that the subject is gone or hidden.
[[nodiscard]] std::optional<std::string> read_process_file(
    const std::filesystem::path& path,
    std::size_t bytes_max = std::numeric_limits<std::size_t>::max());

}  // namespace dexlock
