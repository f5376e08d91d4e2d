#include "client/host/owner_state.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>

#include <cerrno>
#include <cstring>
#include <system_error>

#include "base/fields.hpp"
#include "client/host/owner_files.hpp"
#include "client/host/state_file.hpp"
#include "os/platform/clock.hpp"

namespace dexlock {

namespace fs = std::filesystem;

OwnerState::OwnerState(const StatePath& state_dir, const std::string& lock_file,
                       const std::string& owner)
    : file_(state_dir / "owners" / lock_file / owner),
      whose_("owner " + owner + " of " + lock_file + '\n'),
      turn_file_(owner_turn_file(state_dir.path(), lock_file, owner)) {}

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
  remove_expired_owners(file_.path().parent_path(), {fs::file_time_type::clock::now(), now().boot},
                        view_of_processes(), [](fs::file_time_type) { return true; });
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

OwnerNote OwnerState::note(const char* suffix) const {
  return {StatePath(file_.host(), turn_file_).with_suffix(suffix), whose_};
}

std::chrono::milliseconds OwnerState::assumed_delay() const {
  return std::chrono::milliseconds(
      parse_number(note(".delays").read(), kSmallNumberMax).value_or(0));
}

void OwnerState::set_assumed_delay(std::chrono::milliseconds delay) const {
  note(".delays").write(delay.count() > 0 ? std::to_string(delay.count()) : "");
}

std::string OwnerState::renewal_failure(Instant lease_start) const {
  const std::string prefix = std::to_string(lease_start.boot.count()) + ' ';
  const std::string text = note(".errors").read();
  return text.starts_with(prefix) ? text.substr(prefix.size()) : "";
}

void OwnerState::set_renewal_failure(Instant lease_start, const std::string& cause) const {
  note(".errors").write(std::to_string(lease_start.boot.count()) + ' ' + cause);
}

Result<OwnerIdentity> find_owner_of(const std::string& lock_file, const fs::path& state_dir,
                                    const std::optional<std::string>& given) {
  return find_owner(given, [&](const std::string& key) {
    return OwnerState(state_dir, lock_file, key).is_known();
  });
}

}  // namespace dexlock
