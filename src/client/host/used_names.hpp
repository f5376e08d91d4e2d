// The lock names whose `seen` files have expired, each with the group that it was used in. The
// check against silent local locks needs them, because no tokens are saved for etcd and a saved
// token can be displaced by another lock.
//
// The file `used` has 1,024 buckets of 1,024 bytes. A bucket lists the fingerprints of its 85 most
// recent names, newest first.
//
// Threads: any. If two writers update one bucket at the same time, one name may be lost.
#pragma once

#include <string_view>

#include "client/host/host_state.hpp"

namespace dexlock {

void note_used_name(const StatePath& state_dir, std::string_view group, std::string_view lock_file);
[[nodiscard]] bool is_used_name(const StatePath& state_dir, std::string_view group,
                                std::string_view lock_file);

}  // namespace dexlock
