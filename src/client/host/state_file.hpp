// Files of this user's own state: read whole, replaced whole, never synced: after a crash
// of the machine nothing in them counts, for they belong to one boot.
//
//   dex-lock-state 1 CLOCKS     CLOCKS is HostState::boot_id(). See docs/internals/state-files.md.
//   CONTENT...
//   end
//
// Threads: any; two writers at once leave one of both contents, whole.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/host/host_state.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

// The content, if the file is whole and of this boot and time namespace; else nothing.
[[nodiscard]] std::optional<std::string> read_state_file(const StatePath& file);

struct InspectedState {
  std::string content;
  bool is_of_this_boot = false;  // The file may still belong to another time namespace.
  friend bool operator==(const InspectedState&, const InspectedState&) = default;
};

// Returns the content of a complete file, whichever boot it belongs to.
[[nodiscard]] std::optional<InspectedState> inspect_state_file(const StatePath& file);

// Makes missing parent directories.
[[nodiscard]] Result<void> write_state_file(const StatePath& file, std::string_view content);

}  // namespace dexlock
