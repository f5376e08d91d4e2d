#include "store/log_state.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <string_view>

#include "base/checksum.hpp"
#include "base/fields.hpp"
#include "os/platform/files.hpp"
#include "os/small_file.hpp"
#include "store/store_directory.hpp"

namespace dexlock {
namespace {

// The line is padded to this size, which a disk writes completely or not at all.
constexpr std::size_t kLogStateBytes = 128;
constexpr std::size_t kLogStateFields = 7;

}  // namespace

LogStateFile::LogStateFile(const std::filesystem::path& path)
    : fd_(::open(path.c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW)) {
  if (fd_.get() < 0 && errno == ENOENT) {
    fd_.reset(::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (fd_.get() >= 0) {
      static_cast<void>(share(path.parent_path(), path));
    }
  }
  open_error_ = fd_.get() < 0 ? errno : 0;
}

std::optional<LogState> LogStateFile::read() const {
  const std::string text = read_small(fd_.get(), kLogStateBytes).value_or("");
  const std::string_view line = std::string_view(text).substr(0, text.find('\n'));
  const auto fields = split_fields(line, ' ', kLogStateFields);
  if (!fields || fields->size() != kLogStateFields ||
      parse_number(fields->back(), UINT64_MAX) !=
          checksum_of("", line.substr(0, line.rfind(' ')))) {
    return std::nullopt;
  }
  const auto number = [&](std::size_t at) {
    return parse_number((*fields)[at], UINT64_MAX).value_or(0);
  };
  return LogState{.checkpoint = number(0),
                  .batch = std::string((*fields)[1]),
                  .table = std::string((*fields)[2]),
                  .written = number(3),
                  .synced = number(4),
                  .running = (*fields)[5] == "running"};
}

bool LogStateFile::write(const LogState& state) const {
  if (fd_.get() < 0) {
    errno = open_error_;
    return false;
  }
  std::string line;
  line.reserve(2 * kLogStateBytes);
  append(line, state.checkpoint, ' ', state.batch, ' ', state.table, ' ', state.written, ' ',
         state.synced, state.running ? " running" : " stopped");
  append(line, ' ', checksum_of("", line));
  line.resize(kLogStateBytes, '\n');
  errno = ENOSPC;  // A short write does not set errno.
  return ::pwrite(fd_.get(), line.data(), line.size(), 0) == static_cast<ssize_t>(line.size());
}

bool LogStateFile::sync() const { return sync_data(fd_.get()); }

}  // namespace dexlock
