// What an owner of one-shot calls believes, from its state file.
#include "client/config/client_context.hpp"
#include "client/host/owner_state.hpp"
#include "dexlock/inspection.hpp"
#include "lease/belief.hpp"
#include "lock/lock_name.hpp"
#include "store/files/shell_acceptor.hpp"
#include "system/clock.hpp"

namespace dexlock {

Result<std::optional<OwnHoldStatus>> own_hold(const std::string& name,
                                              const std::optional<std::string>& owner) {
  const auto parsed = LockName::parse(name);
  if (!parsed) {
    return std::unexpected(parsed.error());
  }
  const auto paths = local_paths();
  if (!paths) {
    return std::unexpected(paths.error());
  }
  const std::string lock_file = key_file_name(name);
  const auto found = find_owner_of(lock_file, paths->state_dir, owner);
  if (!found) {
    return owner ? Result<std::optional<OwnHoldStatus>>(std::unexpected(found.error()))
                 : std::nullopt;
  }
  constexpr std::chrono::milliseconds kTurnLimit{2'000};
  OwnerState state(paths->state_dir, lock_file, found->key);
  static_cast<void>(state.take_turn(kTurnLimit));  // reading is harmless without it
  state.remove_stale();
  const Saved saved = state.load().value_or(Saved{});
  OwnHoldStatus sight{.owner = found->shown, .unconfirmed = saved.maybe_listed};
  const Belief belief(saved.start, saved.lease);
  const Instant at = now();
  if (saved.token.value != 0 && belief.holds(at)) {
    sight.token = saved.token.value;
    sight.left = std::chrono::duration_cast<std::chrono::milliseconds>(belief.remaining(at));
    sight.unconfirmed = false;
  }
  return sight;
}

}  // namespace dexlock
