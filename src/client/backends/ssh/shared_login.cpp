#include "client/backends/ssh/shared_login.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <ctime>
#include <system_error>
#include <utility>
#include <vector>

#include "base/digest.hpp"
#include "client/backends/connection_purpose.hpp"
#include "client/backends/ssh/login_ledger.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/process_table.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kSlowestReaper{10};
constexpr std::size_t kSharedNameLength = 16;
constexpr std::size_t kSocketIdBytes = 4;
// `run` adopts orphans, so each of its masters leaves zombies until it exits.
constexpr int kMastersPerProcessMax = 32;

std::chrono::seconds shared_idle_time{};
std::atomic<int> masters_started = 0;

std::string variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::optional<std::chrono::seconds> age_of(const std::filesystem::path& file) {
  struct stat status {};
  if (::lstat(file.c_str(), &status) != 0) {
    return std::nullopt;
  }
  const auto time = std::chrono::system_clock::to_time_t(std::chrono::system_clock::now());
  return std::chrono::abs(std::chrono::seconds(time - status.st_mtime));
}

// The first process of a container is often not an init, which the zombie of an earlier master
// shows. Some inits are only slow, so a file records when the zombie was first seen.
bool leaves_zombies(const std::filesystem::path& directory) {
  const auto seen = directory / ("zombie." + namespace_name("pid"));
  std::error_code ignored;
  const std::string recorded = std::filesystem::read_symlink(seen, ignored);
  std::string zombie;
  for (const pid_t pid : children_of(1).value_or(std::vector<pid_t>())) {
    if (const auto process = read_process_stat(pid);
        process && process->command == "ssh" && process->state == 'Z') {
      zombie = fmt::format("{}.{}", pid, process->start);
      if (zombie == recorded) {
        return age_of(seen) >= kSlowestReaper;
      }
    }
  }
  if (!zombie.empty()) {
    std::filesystem::remove(seen, ignored);
    std::filesystem::create_symlink(zombie, seen, ignored);
  }
  return false;
}

}  // namespace

// A busy host starts a master every minute, so a longer idle time would let them pile up.
void enable_shared_logins(std::chrono::seconds idle) {
  shared_idle_time = std::min(idle, kReusedAgeMax);
}

std::chrono::seconds SharedLogin::idle_time() { return shared_idle_time; }

SharedLogin::SharedLogin(std::filesystem::path directory, std::string name)
    : directory_(std::move(directory)), name_(std::move(name)) {}

// Another program than ssh may not understand the options for sharing.
bool SharedLogin::is_enabled() {
  return shared_idle_time.count() != 0 && variable("DEXLOCK_SSH").empty();
}

// A master ends with the service or container that has started it, and inherits its priority.
std::optional<SharedLogin> SharedLogin::open(std::filesystem::path directory,
                                             const std::string& credentials,
                                             const std::string& destination) {
  if (directory.empty() || destination.empty()) {
    return std::nullopt;
  }
  const std::string context =
      fmt::format("{} {} {} {} {} {}", credentials, destination, variable("PATH"),
                  variable("INVOCATION_ID"), namespace_name("pid"), ::getpriority(PRIO_PROCESS, 0));
  return SharedLogin(std::move(directory), sha256_hex(context).substr(0, kSharedNameLength));
}

std::optional<SharedLogin> SharedLogin::of_group(std::filesystem::path directory,
                                                 const std::string& credentials,
                                                 const std::string& group) {
  auto login = open(std::move(directory), credentials, "group " + group);
  if (login) {
    login->is_of_group_ = true;
  }
  return login;
}

void SharedLogin::point_to(const std::string& socket) const {
  if (current_socket() != socket) {
    std::error_code ignored;
    const auto draft = directory_ / (name_ + '.' + random_hex(kSocketIdBytes));
    std::filesystem::create_symlink(socket, draft, ignored);
    std::filesystem::rename(draft, directory_ / name_, ignored);
  }
}

std::string SharedLogin::current_socket() const {
  std::error_code ignored;
  return std::filesystem::read_symlink(directory_ / name_, ignored).filename();
}

std::optional<SharedLogin::Master> SharedLogin::find() const {
  std::string socket = current_socket();
  const auto age = socket.empty() ? std::nullopt : age_of(directory_ / socket);
  if (age >= kReusedAgeMax && !is_of_group_) {
    ::unlink((directory_ / name_).c_str());  // The socket stays for renewals.
    return std::nullopt;
  }
  return age ? std::optional(Master{.socket = std::move(socket), .age = *age}) : std::nullopt;
}

bool SharedLogin::may_start() const {
  ::mkdir(directory_.c_str(), 0700);
  const bool is_main_process =
      ::getpid() == 1 || variable("SYSTEMD_EXEC_PID") == std::to_string(::getpid());
  const bool is_under_lock = std::getenv("DEXLOCK_TOKEN") != nullptr;
  return !is_of_group_ && !is_main_process && !is_under_lock &&
         masters_started < kMastersPerProcessMax && !leaves_zombies(directory_);
}

std::optional<std::string> SharedLogin::prepare() const {
  ++masters_started;
  const std::string proposed = name_ + '.' + random_hex(kSocketIdBytes);
  if (::symlink(proposed.c_str(), (directory_ / name_).c_str()) == 0) {
    remove_old_login_files(directory_);
  }
  std::string socket = current_socket();
  return socket.empty() ? std::nullopt : std::optional(std::move(socket));
}

void SharedLogin::retire(const std::string& socket) const {
  for (const std::string& link : {name_, socket.substr(0, kSharedNameLength)}) {
    if (SharedLogin(directory_, link).current_socket() == socket) {
      ::unlink((directory_ / link).c_str());
    }
  }
  ::unlink((directory_ / socket).c_str());
}

void SharedLogin::note_failure() const {
  const auto marker = directory_ / (name_ + ".failed");
  const UniqueFd file(::open(marker.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
}

bool SharedLogin::has_failed_recently() const {
  const auto age = age_of(directory_ / (name_ + ".failed"));
  return age && *age < shared_idle_time / 4;
}

void SharedLogin::note_working() const {
  ::utimensat(AT_FDCWD, (directory_ / name_).c_str(), nullptr, AT_SYMLINK_NOFOLLOW);
}

bool SharedLogin::has_worked_within(std::chrono::seconds time) const {
  const auto age = age_of(directory_ / name_);
  return age && *age < time;
}

}  // namespace dexlock
