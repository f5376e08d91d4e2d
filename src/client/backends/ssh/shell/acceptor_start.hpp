// A forced command in authorized_keys starts `dex-lock acceptor` without the client's shell
// program, and older clients send a program without locate.sh. The acceptor therefore applies
// locate.sh to a relative path itself.
//
// Threads: call it before the process has other threads.
#pragma once

#include <string>

#include "dexlock/error.hpp"

namespace dexlock {

// Succeeds if `path` can be opened as it is. Otherwise, replaces this process with a shell that
// either prints a refusal or starts the acceptor again with an absolute path.
[[nodiscard]] Result<void> locate_acceptor_store(const std::string& path);

}  // namespace dexlock
