// Remembers which list of servers a setting has last led to a group with. A setting is a
// configuration directory, or an address whose meaning depends on other files. If it leads to
// another group later, other hosts may still use the former one, so clients refuse the change.
//
// Invariants:  a list is saved only after its group has been accepted, so a refusal persists;
//              no password is saved.
// Threads:     any. All functions that return a result read files, and the last writer wins.
#pragma once

#include <optional>
#include <string>

#include "client/config/config.hpp"
#include "client/host/host_memory.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

struct FormerGroup {
  std::string id;
  Config config;        // This leads to the group, unless the address needs a password.
  std::string refusal;  // This is the error for every other group.
};

class GroupBinding {
 public:
  // This binding accepts every group, and saves nothing.
  GroupBinding() = default;
  GroupBinding(const ConfigPlaces& places, const Config& config, const HostMemory& memory);

  // Returns the group that the setting led to before, unless `config` is known to lead there too.
  [[nodiscard]] std::optional<FormerGroup> former(const Config& config) const;
  // Returns false if the setting was saved with this list already.
  [[nodiscard]] bool is_pending() const { return !file_.empty(); }
  // Saves the current list. With `on_purpose`, Clients that have the same address accept it too.
  void save(bool on_purpose) const;

 private:
  StatePath file_;
  StatePath clients_file_;
  StatePath group_file_;
  std::string text_;
};

// `migrate --all` gives this lock a value in the group that takes over from the group `id`.
[[nodiscard]] inline std::string moved_from_lock(const std::string& id) {
  return "dex-lock/moved-from/" + id;
}
// Returns true if that lock's record shows a move. A later move closes the lock while it travels.
[[nodiscard]] bool is_notice_of_move(const Record& record);

}  // namespace dexlock
