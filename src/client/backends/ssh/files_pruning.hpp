// Carries out one step of `dex-lock prune` on a plain-file store. The store only renames files
// (client/backends/ssh/shell/prune.sh), so the client applies may_remove() here.
//
// Threads: the event loop's.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "client/engine/link.hpp"

namespace dexlock {

struct FilesChannel {
  using Handler = std::function<void(std::string_view result)>;
  // Sends one request. The handler receives each line of the reply.
  std::function<void(const std::string& line, Handler handler)> send;
  std::string server;  // This name appears in messages.
};

// Requires that the store has received group.sh and prune.sh, unless the step is ReadFloor.
void prune_files(FilesChannel channel, const PruneRequest& asked, Link::ToldHandler handler);

}  // namespace dexlock
