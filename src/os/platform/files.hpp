// File operations that differ between systems. A function that returns false has set errno.
//
// Threads: any.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

// Identifies a file under any name. An inode number is reused as soon as its file is removed, so
// only the creation time distinguishes a file from a copy that has replaced it.
struct FileIdentity {
  std::uint64_t device = 0;
  std::uint64_t inode = 0;
  std::int64_t born_ns = 0;  // This is 0 if the file system does not record it.

  friend auto operator<=>(const FileIdentity&, const FileIdentity&) = default;
};

// The error value is the errno.
[[nodiscard]] std::expected<FileIdentity, int> identity_of(const std::filesystem::path& path);
[[nodiscard]] std::expected<FileIdentity, int> identity_of(int fd);

// Opens a file for reading. It does not wait for a writer if the file is a pipe.
[[nodiscard]] UniqueFd open_small(const std::filesystem::path& path);
// Returns the text of a small file, or its first `bytes_max` bytes. The error value is the errno.
[[nodiscard]] std::expected<std::string, int> read_small(const std::filesystem::path& path,
                                                         std::size_t bytes_max);
[[nodiscard]] std::expected<std::string, int> read_small(int fd, std::size_t bytes_max);
// Returns the complete text of a file that has no size limit. To read a file that a user writes,
// use read_config_file(), which refuses a file that is too large.
[[nodiscard]] std::expected<std::string, int> read_whole(const std::filesystem::path& path);

// After these calls, the file survives a power failure. sync_data() may skip its timestamps.
[[nodiscard]] bool sync_file(int fd);
[[nodiscard]] bool sync_data(int fd);
// Completes a plain fsync() that a library has made, on a system where that is not enough.
[[nodiscard]] bool flush_drive_cache(int fd);
// Returns true, once for each failure, if the system has failed to write back unsynced data. It
// always returns false unless Abilities::reports_lost_writes is true.
[[nodiscard]] bool has_lost_writes(int fd);

// Allocates disk space, and extends the file if necessary. Returns 0 or an errno.
[[nodiscard]] int reserve_space(int fd, off_t offset, off_t bytes);
// Turns off read-ahead.
void advise_random_access(int fd);

// The lock belongs to the open file, so closing another descriptor of the same file does not end
// it. These functions do not wait. They return 0 or an errno, which is EAGAIN or EACCES if the
// file is locked.
[[nodiscard]] int try_lock_file(int fd);
int unlock_file(int fd);

// Works like rename(), but the new contents do not have to survive a crash of the machine.
[[nodiscard]] bool replace_without_flush(const std::filesystem::path& from,
                                         const std::filesystem::path& to);

// A private file that other processes of this user can open while this process is alive.
class ProcessFile {
 public:
  // Returns nothing and sets errno if it fails.
  [[nodiscard]] static std::optional<ProcessFile> create(const std::string& name);
  // Opens the file of another process for reading. It fails with ENOENT if that process has ended,
  // and with EACCES if it belongs to another user.
  [[nodiscard]] static UniqueFd open(const std::string& path);
  // Returns how far boot_time() in the process that has this file is ahead of the caller's, or
  // nothing if that is unknown.
  [[nodiscard]] static std::optional<std::chrono::nanoseconds> clock_lead(const std::string& path);

  ProcessFile(ProcessFile&&) = default;
  ProcessFile& operator=(ProcessFile&&) = delete;
  ~ProcessFile();

  [[nodiscard]] int fd() const { return fd_.get(); }
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  ProcessFile(UniqueFd fd, std::string path) : fd_(std::move(fd)), path_(std::move(path)) {}

  UniqueFd fd_;
  std::string path_;
};

}  // namespace dexlock
