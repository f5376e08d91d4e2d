// `dex-lock acceptor --stdio DIRECTORY` is the server's end of an SSH connection. The client's
// shell program or a forced command starts it.
//
// Threads: the main thread.
#pragma once

#include <string>

namespace dexlock {

// Serves the store on the standard input and output, and returns the exit status.
int acceptor_command(const std::string& directory);

}  // namespace dexlock
