#include "os/process/cgroup.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <sstream>
#include <string_view>
#include <utility>

#include "os/platform/control_groups.hpp"
#include "os/platform/process_reads.hpp"
#include "os/platform/process_table.hpp"
#include "os/platform/spare_descriptors.hpp"
#include "os/platform/unique_fd.hpp"
#include "os/small_file.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kPrefix = "dex-lock.";
constexpr mode_t kGroupMode = 0755;
constexpr std::chrono::minutes kOld{10};

void write_to(const char* path, std::string_view text) {
  const UniqueFd file(::open(path, O_WRONLY | O_CLOEXEC));
  static_cast<void>(!::write(file.get(), text.data(), text.size()));
}

// With those inside it, of runs under a run, if all are empty.
void remove_group(const std::filesystem::path& group) {
  if (::rmdir(group.c_str()) == 0) {
    return;
  }
  std::error_code error;
  for (std::filesystem::directory_iterator at(group, error), end; !error && at != end;
       at.increment(error)) {
    if (at->path().filename().native().starts_with(kPrefix)) {
      remove_group(at->path());
    }
  }
  ::rmdir(group.c_str());
}

// Those of killed ones. The kernel removes none with a process in it. A young one may be proof for
// a waiter that its maker's work has ended.
void remove_left(const std::string& parent) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(parent, error), end; !error && at != end;
       at.increment(error)) {
    const std::string name = at->path().filename();
    if (!name.starts_with(kPrefix)) {
      continue;
    }
    const pid_t maker = static_cast<pid_t>(std::strtol(name.c_str() + kPrefix.size(), nullptr, 10));
    std::error_code ignored;
    const auto age = std::filesystem::file_time_type::clock::now() - at->last_write_time(ignored);
    const ReadFailures failures;
    if (!ignored && age > kOld && !read_process_stat(maker) && !failures.any()) {
      remove_group(at->path());
    }
  }
}

}  // namespace

std::vector<std::string> enclosing_cgroups() {
  const auto own = own_control_group();
  if (!own) {
    return {};
  }
  std::vector<std::string> groups{own->mount_point};
  for (const auto& part : std::filesystem::path(own->path).relative_path()) {
    groups.push_back(groups.back() + '/' + part.native());
  }
  return groups;
}

Cgroup Cgroup::at(std::string path, pid_t maker) { return {std::move(path), maker}; }

Cgroup::Cgroup(Cgroup&& other) noexcept
    : maker_(std::exchange(other.maker_, 0)),
      killed_(other.killed_.load()),
      path_(std::move(other.path_)) {}

std::optional<Cgroup> Cgroup::make() {
  const auto own = own_control_group();
  if (!own) {
    return std::nullopt;
  }
  const std::string parent = own->mount_point + (own->path == "/" ? "" : own->path);
  remove_left(parent);
  std::string path = parent + '/' + std::string(kPrefix) + std::to_string(::getpid());
  if (::mkdir(path.c_str(), kGroupMode) != 0) {
    remove_group(path);  // of a killed one that had our number
    if (::mkdir(path.c_str(), kGroupMode) != 0) {
      return std::nullopt;
    }
  }
  return Cgroup(std::move(path), ::getpid());
}

Cgroup::~Cgroup() {
  if (maker_ == ::getpid()) {
    remove_group(path_);
  }
}

// A service manager removes what is empty below a service that it restarts: so it may have gone
// while its maker waited.
int Cgroup::open_it() const {
  constexpr int kFlags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;
  const int group = ::open(path_.c_str(), kFlags);
  const bool gone = group < 0 && errno == ENOENT;
  return gone && ::mkdir(path_.c_str(), kGroupMode) == 0 ? ::open(path_.c_str(), kFlags) : group;
}

std::expected<pid_t, int> Cgroup::start(ChildProgram program) const {
  const UniqueFd group(open_it());
  if (group.get() < 0 && !program.unwaited) {
    return std::unexpected(errno);
  }
  program.group = group.get();
  program.born_in_group = !killed_;
  return start_child(program);
}

void Cgroup::kill() const {
  killed_ = true;
  const DescriptorLoan loan(1);
  write_to((path_ + "/cgroup.kill").c_str(), "1");
}

std::vector<pid_t> Cgroup::processes() const {
  std::vector<pid_t> found;
  std::istringstream file(read_process_file(path_ + "/cgroup.procs").value_or(""));
  for (pid_t pid = 0; file >> pid;) {
    if (pid > 0) {
      found.push_back(pid);  // 0: of another pid namespace
    }
  }
  return found;
}

}  // namespace dexlock
