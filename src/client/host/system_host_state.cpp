// The host state on this machine's file system.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <system_error>

#include "client/host/holder_marks.hpp"
#include "client/host/host_state.hpp"
#include "client/host/state_expiry.hpp"
#include "os/of_this_process.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/mounts.hpp"
#include "os/platform/system_queries.hpp"
#include "os/platform/unique_fd.hpp"
#include "os/small_file.hpp"
#include "os/write_all.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

// The usual case has the same text as in earlier versions, which share these files.
std::string identify_clocks() {
  const std::string boot = machine_boot_id();
  const std::string space = namespace_name("time");
  const std::string name = boot + ' ' + (space.empty() ? "-" : space);
  // A later namespace can get the same number, and other offsets.
  if (const auto offsets = read_clock_offsets(); offsets && !boot.empty()) {
    return offsets->empty() ? name : name + " offsets " + *offsets;
  }
  // A whole second could be the default date of a machine without a hardware clock. With a random
  // text, no other process uses this one's readings.
  const Nanoseconds origin = read_clock_origin().value_or(Nanoseconds());
  const bool is_distinct = origin % std::chrono::seconds(1) != Nanoseconds();
  return name + " origin " + (is_distinct ? std::to_string(origin.count()) : random_hex(12));
}

// A child process may be in another time namespace, so each process reads this for itself.
struct BootAndTimeNamespace {
  const std::string text = identify_clocks();
};

Error state_write_error(const fs::path& path, int error) {
  return Error{Errc::io, "cannot write the state file " + path.string() + ": " +
                             std::strerror(error) + "; free disk space or set DEXLOCK_STATE"};
}

fs::path temporary_beside(const fs::path& file) { return file.string() + ".tmp" + random_hex(6); }

Result<void> replace_unsynced(const fs::path& file, std::string_view text, bool of_this_boot) {
  const fs::path temporary = temporary_beside(file);
  const auto create = [&] {
    return ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  };
  int fd = create();
  if (fd < 0 && errno == ENOENT) {
    std::error_code ignored;
    fs::create_directories(file.parent_path(), ignored);
    fd = create();
  }
  if (fd < 0) {
    return std::unexpected(state_write_error(file, errno));
  }
  const bool written = write_all(fd, text);
  const int write_error = errno;
  const bool closed = ::close(fd) == 0;
  if (of_this_boot) {
    label_with_mount(temporary);
  }
  const auto install = [&] {
    return of_this_boot ? replace_without_flush(temporary, file)
                        : ::rename(temporary.c_str(), file.c_str()) == 0;
  };
  if (!written || !closed || !install()) {
    const int error = written ? errno : write_error;
    ::unlink(temporary.c_str());
    return std::unexpected(state_write_error(file, error));
  }
  return {};
}

// Every use of a lock that can leave files behind writes or removes `seen/LOCK`, or marks a holder,
// so these changes pace the expiry.
void pace_expiry(const fs::path& state_dir, bool is_new_name) {
  expire_after_write(state_dir, is_new_name, {fs::file_time_type::clock::now(), now().boot});
}

bool is_seen_file(const fs::path& file) { return file.parent_path().filename() == "seen"; }

// The expiry also runs after a failed write, because it may free the space that was missing.
Result<void> replace_seen(const fs::path& file, std::string_view text) {
  const bool is_new_name = ::access(file.c_str(), F_OK) != 0;
  auto written = replace_unsynced(file, text, true);
  pace_expiry(file.parent_path().parent_path(), is_new_name);
  return written;
}

Result<void> replace_synced(const fs::path& file, std::string_view text) {
  std::error_code ignored;
  fs::create_directories(file.parent_path(), ignored);
  const fs::path temporary = temporary_beside(file);
  auto done = write_synced(temporary, text);
  if (done && std::rename(temporary.c_str(), file.c_str()) != 0) {
    done = std::unexpected(os_error(file, "cannot write it", errno));
  }
  if (!done) {
    fs::remove(temporary, ignored);
  }
  return done;
}

// The result needs no check of its type, because pread() and pwrite() refuse a FIFO or a directory.
UniqueFd open_table(const fs::path& file, int flags) {
  return UniqueFd(::open(file.c_str(), flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600));
}

std::optional<std::string> read_exactly(const UniqueFd& fd, std::uint64_t offset,
                                        std::size_t size) {
  std::string bytes(size, '\0');
  const ssize_t got = ::pread(fd.get(), bytes.data(), size, static_cast<off_t>(offset));
  return got == static_cast<ssize_t>(size) ? std::optional(std::move(bytes)) : std::nullopt;
}

class SystemHostState final : public HostState {
 public:
  const std::string& boot_id() const override {
    return of_this_process<BootAndTimeNamespace>().text;
  }

  std::optional<std::string> read(const Path& file, std::size_t bytes_max) override {
    auto text = read_small(file, bytes_max);
    // A file system that has failed can bring back an earlier version of an unsynced file.
    return text && !is_from_earlier_mount(file) ? std::optional(std::move(*text)) : std::nullopt;
  }

  Result<void> replace(const Path& file, std::string_view text, Lifetime lifetime) override {
    if (lifetime == Lifetime::until_reboot && is_seen_file(file)) {
      return replace_seen(file, text);
    }
    return lifetime == Lifetime::permanent
               ? replace_synced(file, text)
               : replace_unsynced(file, text, lifetime == Lifetime::until_reboot);
  }

  void remove(const Path& file) override {
    std::error_code ignored;
    if (fs::remove(file, ignored) && is_seen_file(file)) {
      pace_expiry(file.parent_path().parent_path(), false);
    }
  }

  std::optional<fs::file_time_type> written_at(const Path& file) override {
    std::error_code error;
    const auto time = fs::last_write_time(file, error);
    return error ? std::nullopt : std::optional(time);
  }

  std::vector<Path> list(const Path& directory) override {
    std::vector<Path> files;
    std::error_code error;
    for (fs::directory_iterator at(directory, error), end; !error && at != end;
         at.increment(error)) {
      files.push_back(at->path());
    }
    return files;
  }

  std::optional<std::string> read_part(const Path& file, std::uint64_t offset,
                                       std::size_t size) override {
    return read_exactly(open_table(file, O_RDONLY), offset, size);
  }

  void edit_part(const Path& file, std::uint64_t offset, std::size_t size,
                 const PartEditor& edit) override {
    UniqueFd fd = open_table(file, O_RDWR);
    if (fd.get() < 0) {
      std::error_code ignored;
      fs::create_directories(file.parent_path(), ignored);
      fd = open_table(file, O_RDWR | O_CREAT);
    }
    if (const auto text = edit(read_exactly(fd, offset, size))) {
      static_cast<void>(::pwrite(fd.get(), text->data(), size, static_cast<off_t>(offset)) < 0);
    }
  }

  void mark_holder(const Path& state_dir, const ClientId& client, const WorkPlace& work) override {
    write_holder_mark(state_dir, client, work);
    pace_expiry(state_dir, false);
  }

  void unmark_holder(const Path& state_dir, const ClientId& client) override {
    remove_holder_mark(state_dir, client);
  }

  bool is_holder_dead(const Path& state_dir, const ClientId& client) override {
    return is_holder_proven_dead(state_dir, client);
  }
};

// This object is never destroyed, because a detached thread may use it while the process exits. It
// is initialized at compile time, so a fork() cannot interrupt its construction.
union ImmortalHostState {
  constexpr ImmortalHostState() : state() {}
  ~ImmortalHostState() {}  // NOLINT(modernize-use-equals-default)
  SystemHostState state;
};
constinit ImmortalHostState the_host_state;

}  // namespace

HostState& system_host_state() { return the_host_state.state; }

}  // namespace dexlock
