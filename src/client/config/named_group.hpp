// The group that a configuration names. Its ID takes the place of the one that this host has saved,
// so a host without saved state also refuses other servers.
//
// Invariants:  an ID belongs to one list. The file `group` belongs to the lock_servers next to it,
//              DEXLOCK_GROUP to the environment's list, and a Client's option to that Client.
// Threads:     any; reads files.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "client/config/config.hpp"
#include "dexlock/examination.hpp"

namespace dexlock {

// Returns the ID that belongs to the list which `places` selects in `dir`.
[[nodiscard]] Result<std::optional<NamedGroup>> read_named_group(const std::filesystem::path& dir,
                                                                 const ConfigPlaces& places);

// Fails if `dir`, which lists no servers, names a group.
[[nodiscard]] Result<void> refuse_stray_group(const std::filesystem::path& dir);

// Fails if `places`, which leads to local locks, names a group.
[[nodiscard]] Result<void> refuse_local_group(const ConfigPlaces& places);

// Fails if `config` names another group than `found`. Repair commands need this check, because they
// connect without an expected group.
[[nodiscard]] Result<void> check_named_group(const Config& config, const std::string& found);

// Returns doctor's finding for servers that belong to the group `found`.
[[nodiscard]] Diagnosis examine_named_group(const Config& config, const std::string& found);

}  // namespace dexlock
