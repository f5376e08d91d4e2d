// Reads a page of locks from a plain-file store with a few requests. A lock is listed without its
// state if it has tickets, or if its files are damaged or are changing.
//
// Threads: one.
#pragma once

#include <string>
#include <vector>

#include "client/backends/ssh/files_pruning.hpp"
#include "client/engine/link.hpp"

namespace dexlock {

// `names` has all locks of the store in increasing order, and is used only during the call. The
// store must have received group.sh. `boot` is the ID that a read of a single lock would report.
void read_files_page(const FilesChannel& channel, const ListLocks& asked, const BootId& boot,
                     const std::vector<std::string>& names, Link::ToldHandler handler);

}  // namespace dexlock
