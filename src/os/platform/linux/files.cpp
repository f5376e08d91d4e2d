#include "os/platform/files.hpp"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#ifndef STATX_BTIME  // musl defines it only since 1.2.5.
#include <linux/stat.h>
#endif

#include <cerrno>
#include <cstdio>
#include <sstream>

#include "os/platform/machine.hpp"
#include "os/platform/system_queries.hpp"

namespace dexlock {
namespace {

std::expected<FileIdentity, int> identity_at(int directory, const char* path, int flags) {
  struct statx facts {};
  while (::syscall(SYS_statx, directory, path, flags, STATX_INO | STATX_BTIME, &facts) != 0) {
    if (errno != EINTR) {
      return std::unexpected(errno);
    }
  }
  FileIdentity identity{.device = makedev(facts.stx_dev_major, facts.stx_dev_minor),
                        .inode = facts.stx_ino};
  if ((facts.stx_mask & STATX_BTIME) != 0) {
    identity.born_ns = facts.stx_btime.tv_sec * 1'000'000'000 + facts.stx_btime.tv_nsec;
  }
  return identity;
}

int set_file_lock(int fd, short type) {
  struct flock whole {};
  whole.l_type = type;
  whole.l_whence = SEEK_SET;
  while (::fcntl(fd, F_OFD_SETLK, &whole) != 0) {
    if (errno != EINTR) {
      return errno;
    }
  }
  return 0;
}

}  // namespace

std::expected<FileIdentity, int> identity_of(const std::filesystem::path& path) {
  return identity_at(AT_FDCWD, path.c_str(), 0);
}

std::expected<FileIdentity, int> identity_of(int fd) { return identity_at(fd, "", AT_EMPTY_PATH); }

bool sync_file(int fd) { return ::fsync(fd) == 0; }

bool sync_data(int fd) { return ::fdatasync(fd) == 0; }

bool flush_drive_cache(int /*fd*/) { return true; }

// The range has no pages, so the call does not wait. It still reports earlier write errors.
bool has_lost_writes(int fd) {
  constexpr off_t kFarBeyondTheEnd = off_t{1} << 50U;
  return ::sync_file_range(fd, kFarBeyondTheEnd, 1, SYNC_FILE_RANGE_WAIT_BEFORE) != 0 &&
         (errno == EIO || errno == ENOSPC);
}

int reserve_space(int fd, off_t offset, off_t bytes) {
  return ::posix_fallocate(fd, offset, bytes);
}

void advise_random_access(int fd) { ::posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM); }

int try_lock_file(int fd) { return set_file_lock(fd, F_WRLCK); }

int unlock_file(int fd) { return set_file_lock(fd, F_UNLCK); }

// ext4 flushes a file that rename() puts in place of another, but not one that is exchanged.
bool replace_without_flush(const std::filesystem::path& from, const std::filesystem::path& to) {
#ifdef __GLIBC__
  const int exchanged = ::renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_EXCHANGE);
#else  // Other C libraries may have no function for this call.
  const long exchanged =
      ::syscall(SYS_renameat2, AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_EXCHANGE);
#endif
  if (exchanged == 0) {
    ::unlink(from.c_str());
    return true;
  }
  return ::rename(from.c_str(), to.c_str()) == 0;
}

std::optional<ProcessFile> ProcessFile::create(const std::string& name) {
  UniqueFd file(::memfd_create(name.c_str(), MFD_CLOEXEC));
  if (file.get() < 0) {
    return std::nullopt;
  }
  std::string path = "/proc/" + std::to_string(::getpid()) + "/fd/" + std::to_string(file.get());
  return ProcessFile(std::move(file), std::move(path));
}

UniqueFd ProcessFile::open(const std::string& path) { return open_small(path); }

std::optional<std::chrono::nanoseconds> ProcessFile::clock_lead(const std::string& path) {
  const auto process = std::filesystem::path(path).parent_path().parent_path();
  std::error_code ignored;
  if (std::filesystem::read_symlink(process / "ns/time", ignored) == namespace_name("time")) {
    return std::chrono::nanoseconds(0);
  }
  const auto theirs = read_clock_offsets(process);
  const auto ours = read_clock_offsets();
  if (!theirs || !ours) {
    return std::nullopt;
  }
  const auto boot_offset = [](const std::string& offsets) {
    std::int64_t whole = 0;
    std::int64_t fraction = 0;
    // The first two fields belong to the monotonic clock.
    std::istringstream(offsets) >> whole >> fraction >> whole >> fraction;
    return std::chrono::seconds(whole) + std::chrono::nanoseconds(fraction);
  };
  return boot_offset(*theirs) - boot_offset(*ours);
}

ProcessFile::~ProcessFile() = default;

}  // namespace dexlock
