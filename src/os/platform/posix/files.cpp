#include "os/platform/files.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>

namespace dexlock {
namespace {

FileIdentity identity_in(const struct stat& status) {
  FileIdentity identity{.device = static_cast<std::uint64_t>(status.st_dev),
                        .inode = status.st_ino};
#if defined(__APPLE__) || defined(__FreeBSD__)
  const timespec& born = status.st_birthtimespec;
  identity.born_ns = std::max<std::int64_t>(born.tv_sec * 1'000'000'000 + born.tv_nsec, 0);
#endif
  return identity;
}

struct flock whole_file_lock() {
  struct flock whole {};
  whole.l_type = F_WRLCK;
  whole.l_whence = SEEK_SET;
  return whole;
}

}  // namespace

std::expected<FileIdentity, int> identity_of(const std::filesystem::path& path) {
  struct stat status {};
  if (::stat(path.c_str(), &status) != 0) {
    return std::unexpected(errno);
  }
  return identity_in(status);
}

std::expected<FileIdentity, int> identity_of(int fd) {
  struct stat status {};
  if (::fstat(fd, &status) != 0) {
    return std::unexpected(errno);
  }
  return identity_in(status);
}

bool sync_file(int fd) { return ::fsync(fd) == 0 && flush_drive_cache(fd); }

bool sync_data(int fd) {
#ifdef __APPLE__  // macOS has no fdatasync().
  return sync_file(fd);
#else
  return ::fdatasync(fd) == 0;
#endif
}

// On macOS, fsync() leaves the data in the drive's cache.
bool flush_drive_cache([[maybe_unused]] int fd) {
#ifdef F_FULLFSYNC
  return ::fcntl(fd, F_FULLFSYNC) == 0;
#else
  return true;
#endif
}

bool has_lost_writes(int /*fd*/) { return false; }

// macOS has no posix_fallocate(), and ZFS refuses it. Appending cannot overwrite anything, even if
// another process is extending the file too.
int reserve_space(int fd, off_t offset, off_t bytes) {
  static constexpr std::array<char, 65'536> kZeros{};
  const off_t before = ::lseek(fd, 0, SEEK_END);
  const int flags = ::fcntl(fd, F_GETFL);
  int error = ::fcntl(fd, F_SETFL, flags | O_APPEND) == 0 ? 0 : errno;
  for (off_t missing = 0;
       error == 0 && (missing = offset + bytes - ::lseek(fd, 0, SEEK_END)) > 0;) {
    const auto size = std::min(static_cast<std::size_t>(missing), kZeros.size());
    error = ::write(fd, kZeros.data(), size) < 0 && errno != EINTR ? errno : 0;
  }
  ::fcntl(fd, F_SETFL, flags);
  if (error != 0) {  // A failed attempt must not use up the last free space.
    static_cast<void>(!::ftruncate(fd, before));
  }
  return error;
}

void advise_random_access(int /*fd*/) {}

// flock() is not part of POSIX, but every system has it. A lock that fcntl() sets would end when
// any descriptor of the file is closed.
int try_lock_file(int fd) { return ::flock(fd, LOCK_EX | LOCK_NB) == 0 ? 0 : errno; }

int unlock_file(int fd) { return ::flock(fd, LOCK_UN) == 0 ? 0 : errno; }

bool replace_without_flush(const std::filesystem::path& from, const std::filesystem::path& to) {
  return ::rename(from.c_str(), to.c_str()) == 0;
}

// The file is locked while its process is alive, because it stays behind after a crash.
std::optional<ProcessFile> ProcessFile::create(const std::string& name) {
  const char* const temporary = std::getenv("TMPDIR");
  for (const char* directory : {temporary, "/tmp"}) {
    if (directory == nullptr || *directory != '/') {
      continue;
    }
    std::string path = std::string(directory) + '/' + name + ".XXXXXX";
    UniqueFd fd(::mkstemp(path.data()));
    ProcessFile file(std::move(fd), std::move(path));
    struct flock whole = whole_file_lock();
    if (file.fd() >= 0 && ::fcntl(file.fd(), F_SETFD, FD_CLOEXEC) == 0 &&
        ::fcntl(file.fd(), F_SETLK, &whole) == 0) {
      return file;
    }
  }
  return std::nullopt;
}

// Even root is refused, because boot_time() may differ between users.
UniqueFd ProcessFile::open(const std::string& path) {
  UniqueFd file = open_small(path);
  struct stat status {};
  struct flock whole = whole_file_lock();
  if (file.get() < 0 || ::fstat(file.get(), &status) != 0 ||
      ::fcntl(file.get(), F_GETLK, &whole) != 0) {
    return {};
  }
  if (whole.l_type == F_UNLCK || status.st_uid != ::geteuid()) {
    file.reset();
    errno = whole.l_type == F_UNLCK ? ENOENT : EACCES;
  }
  return file;
}

std::optional<std::chrono::nanoseconds> ProcessFile::clock_lead(const std::string&) {
  return std::chrono::nanoseconds(0);
}

ProcessFile::~ProcessFile() {
  if (fd_.get() >= 0) {
    ::unlink(path_.c_str());
  }
}

}  // namespace dexlock
