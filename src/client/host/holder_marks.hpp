// What a holder leaves behind on its host for those who may find it dead there: its processes, and
// the control group that all of its work is in. With that, waiters on the same host need not wait
// until the lease of a killed holder runs out, as flock(2) users expect.
//
// Invariants:  a mark is written before its client asks for a single lock, and alongside the
//              request for one of several;
//              what is missing, unreadable, of another boot or hidden proves nothing.
// Threads:     any.
#pragma once

#include <filesystem>

#include "dexlock/lease.hpp"
#include "protocol/record/ids.hpp"

namespace dexlock {

// This process holds for `client`, and works there. If it cannot be written, waiters wait.
void write_holder_mark(const std::filesystem::path& state_dir, const ClientId& client,
                       const WorkPlace& work);
void remove_holder_mark(const std::filesystem::path& state_dir, const ClientId& client);

// It and all of its work have surely ended.
[[nodiscard]] bool is_holder_proven_dead(const std::filesystem::path& state_dir,
                                         const ClientId& client);

}  // namespace dexlock
