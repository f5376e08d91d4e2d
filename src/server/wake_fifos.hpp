// Lets the processes that serve one store wake each other when a lock changes. All locks share a
// few FIFOs in the store's directory. No data passes through them: a writer opens a FIFO and closes
// it again, and all its readers see the hangup.
//
// Invariants:  no call blocks, and a failure only loses the notification.
// Threads:     any.
#pragma once

#include <filesystem>
#include <string_view>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

[[nodiscard]] std::filesystem::path wake_fifo(const std::filesystem::path& store,
                                              std::string_view lock);

// Returns a descriptor that becomes ready at the next wake_readers(), and then stays ready. The
// descriptor is invalid if that cannot be arranged.
[[nodiscard]] UniqueFd await_wake(const std::filesystem::path& fifo);

void wake_readers(const std::filesystem::path& fifo);

}  // namespace dexlock
