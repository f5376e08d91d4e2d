#include "client/host/owner_turn.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <functional>
#include <system_error>
#include <utility>

#include "base/digest.hpp"
#include "base/try.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kCommonTurnFiles = 256;

bool is_turn_file_in_place(const UniqueFd& fd, const fs::path& file) {
  struct ::stat opened {};
  struct ::stat there {};
  return ::fstat(fd.get(), &opened) == 0 && ::stat(file.c_str(), &there) == 0 &&
         opened.st_dev == there.st_dev && opened.st_ino == there.st_ino;
}

Result<UniqueFd> lock_turn_file(const fs::path& file, int mode, const std::string& rival) {
  std::error_code ignored;
  fs::create_directories(file.parent_path(), ignored);
  UniqueFd fd(::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600));
  if (fd.get() < 0) {
    return fail(Errc::io, "cannot open " + file.string() + ": " + std::strerror(errno) +
                              "; free disk space or set DEXLOCK_STATE");
  }
  const bool is_locked = ::flock(fd.get(), mode | LOCK_NB) == 0;
  if (!is_locked && errno != EWOULDBLOCK && errno != EINTR) {
    return fail(Errc::io, "cannot lock " + file.string() + ": " + std::strerror(errno));
  }
  // If the previous call has just removed the file, other calls lock a new one.
  if (!is_locked || !is_turn_file_in_place(fd, file)) {
    return fail(Errc::store_busy, rival + " is still in progress; try again when it has finished");
  }
  return fd;
}

}  // namespace

OwnerTurn::Files OwnerTurn::files_of(const fs::path& state_dir, const std::string& lock_file,
                                     const std::string& owner) {
  const std::string key = lock_file + '/' + owner;
  return {.own = state_dir / "calls" / sha256_hex(key),
          .common = state_dir / "turns" /
                    std::to_string(std::hash<std::string>{}(key) % kCommonTurnFiles)};
}

Result<OwnerTurn> OwnerTurn::try_take(const Files& files) {
  OwnerTurn turn;
  auto own = lock_turn_file(files.own, LOCK_EX, "another call by the same owner");
  if (own) {
    turn.own_file_ = files.own;
    turn.own_ = std::move(*own);
    TRY_ASSIGN(turn.common_,
               lock_turn_file(files.common, LOCK_SH,
                              "a call that uses an older dex-lock or has found the disk full"));
  } else if (own.error().code == Errc::store_busy) {
    return std::unexpected(own.error());
  } else {
    // A full disk must not prevent a release. The common file remains from the earlier calls.
    TRY_ASSIGN(turn.common_, lock_turn_file(files.common, LOCK_EX, "another call"));
  }
  return turn;
}

void OwnerTurn::remove_if_unused(const fs::path& own_file) {
  if (const auto locked = lock_turn_file(own_file, LOCK_EX, {}); locked.has_value()) {
    ::unlink(own_file.c_str());
  }
}

OwnerTurn& OwnerTurn::operator=(OwnerTurn&& other) noexcept {
  end();
  own_file_ = std::move(other.own_file_);
  own_ = std::move(other.own_);
  common_ = std::move(other.common_);
  return *this;
}

void OwnerTurn::end() {
  if (own_.get() >= 0 && is_turn_file_in_place(own_, own_file_)) {
    ::unlink(own_file_.c_str());
  }
  // Closing a file would not unlock it if another thread has forked in the meantime.
  for (const int fd : {common_.get(), own_.get()}) {
    if (fd >= 0) {
      ::flock(fd, LOCK_UN);
    }
  }
}

}  // namespace dexlock
