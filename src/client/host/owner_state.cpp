#include "client/host/owner_state.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>

#include <cerrno>
#include <cstring>
#include <functional>
#include <system_error>

#include "client/host/state_file.hpp"
#include "system/clock.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

// Turns are shared by owners whose keys collide, so that their files do not add up for ever; all
// that a collision costs is that two unrelated calls take turns.
constexpr std::size_t kTurnFiles = 256;

// A given name never ends as a program does, and each job may have a new one.
constexpr std::chrono::hours kNameKept{1};

bool holds_nothing(const fs::path& file) {
  const auto text = read_state_file(file);
  const auto begin = text ? text->find('\n') : std::string::npos;
  const auto saved =
      begin != std::string::npos && text->ends_with('\n') && begin + 1 < text->size()
          ? parse_saved(std::string_view(*text).substr(begin + 1, text->size() - begin - 2))
          : std::nullopt;
  return saved && saved->token.value == 0 && !saved->maybe_listed && !saved->place;
}

}  // namespace

OwnerState::OwnerState(const StatePath& state_dir, const std::string& lock_file,
                       const std::string& owner)
    : file_(state_dir / "owners" / lock_file / owner),
      whose_("owner " + owner + " of " + lock_file + '\n'),
      turn_file_(state_dir.path() / "turns" /
                 std::to_string(std::hash<std::string>{}(lock_file + '/' + owner) % kTurnFiles)) {}

Result<void> OwnerState::take_turn(std::chrono::milliseconds limit) {
  std::error_code ignored;
  fs::create_directories(turn_file_.parent_path(), ignored);
  const Instant began = now();
  constexpr timespec kTurnPause{.tv_sec = 0, .tv_nsec = 5'000'000};
  while (true) {
    if (!is_in_place()) {
      const int fd = ::open(turn_file_.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
      if (fd < 0) {
        return fail(Errc::io, "cannot open " + turn_file_.string() + ": " + std::strerror(errno) +
                                  "; free disk space or set DEXLOCK_STATE");
      }
      turn_ = UniqueFd(fd);
    }
    if (::flock(turn_.get(), LOCK_EX | LOCK_NB) == 0) {
      if (is_in_place()) {
        return {};
      }
      continue;  // somebody removed it meanwhile, and others lock another one now
    }
    if (errno != EWOULDBLOCK && errno != EINTR) {
      return fail(Errc::io, "cannot lock " + turn_file_.string() + ": " + std::strerror(errno));
    }
    if (elapsed_for_holder(began, now()) >= limit) {
      return fail(
          Errc::store_busy,
          "another call by the same owner is still in progress; try again when it has finished");
    }
    ::nanosleep(&kTurnPause, nullptr);
  }
}

bool OwnerState::is_in_place() const {
  struct ::stat opened {};
  struct ::stat there {};
  return ::fstat(turn_.get(), &opened) == 0 && ::stat(turn_file_.c_str(), &there) == 0 &&
         opened.st_dev == there.st_dev && opened.st_ino == there.st_ino;
}

void OwnerState::remove_stale() const {
  remove_stale_state_files(
      file_.path().parent_path(),
      [view = view_of_processes()](const fs::path& file, std::chrono::seconds age) {
        const std::string name = file.filename();
        return has_ended(name, view) ||
               (name.starts_with("env-") && age > kNameKept && holds_nothing(file));
      });
}

std::optional<Saved> OwnerState::load() const {
  const auto text = read_state_file(file_);
  if (text && text->starts_with(whose_) && text->ends_with('\n')) {
    const std::string_view content(*text);
    return parse_saved(content.substr(whose_.size(), content.size() - whose_.size() - 1));
  }
  return std::nullopt;
}

Result<void> OwnerState::save(const Saved& saved) const {
  return write_state_file(file_, whose_ + saved_text(saved) + '\n');
}

void OwnerState::forget(const ClientId& fresh) const {
  if (!save(Saved{.client = fresh})) {
    file_.remove();
  }
}

bool OwnerState::is_known() const { return file_.exists(); }

Result<OwnerIdentity> find_owner_of(const std::string& lock_file, const fs::path& state_dir,
                                    const std::optional<std::string>& given) {
  return find_owner(given, [&](const std::string& key) {
    return OwnerState(state_dir, lock_file, key).is_known();
  });
}

}  // namespace dexlock
