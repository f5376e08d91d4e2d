#include "client/host/owner_state.hpp"

#include <time.h>

#include <utility>

#include "base/fields.hpp"
#include "base/try.hpp"
#include "client/host/owner_files.hpp"
#include "client/host/state_file.hpp"
#include "os/platform/clock.hpp"

namespace dexlock {

namespace fs = std::filesystem;

OwnerState::OwnerState(const StatePath& state_dir, const std::string& lock_file,
                       const std::string& owner)
    : file_(state_dir / "owners" / lock_file / owner),
      whose_("owner " + owner + " of " + lock_file + '\n'),
      turn_files_(OwnerTurn::files_of(state_dir.path(), lock_file, owner)) {}

Result<void> OwnerState::take_turn(std::chrono::milliseconds limit) {
  const Instant began = now();
  constexpr timespec kTurnPause{.tv_sec = 0, .tv_nsec = 5'000'000};
  auto turn = OwnerTurn::try_take(turn_files_);
  while (!turn && turn.error().code == Errc::store_busy &&
         elapsed_for_holder(began, now()) < limit) {
    ::nanosleep(&kTurnPause, nullptr);
    turn = OwnerTurn::try_take(turn_files_);
  }
  TRY_ASSIGN(turn_, std::move(turn));
  return {};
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
  return {StatePath(file_.host(), turn_files_.common).with_suffix(suffix), whose_};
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

std::chrono::seconds OwnerState::waits_until() const {
  return std::chrono::seconds(parse_number(note(".waits").read(), kSmallNumberMax).value_or(0));
}

void OwnerState::set_waits_until(std::chrono::seconds time) const {
  note(".waits").write(time.count() > 0 ? std::to_string(time.count()) : "");
}

Result<OwnerIdentity> find_owner_of(const std::string& lock_file, const fs::path& state_dir,
                                    const std::optional<std::string>& given) {
  return find_owner(given, [&](const std::string& key) {
    return OwnerState(state_dir, lock_file, key).is_known();
  });
}

}  // namespace dexlock
