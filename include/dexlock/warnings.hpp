// Leases have no result in which to return a warning, such as "this lock is local although you have
// used lock servers". The library prints such a warning on stderr, once in each process.
//
// Threads: any.
#pragma once

#include <functional>
#include <string>

#include "dexlock/api.hpp"

namespace dexlock {

// Sends warnings to `handler` instead of stderr. An empty handler restores the default. The handler
// receives one line of text. It can be called on any thread, and must not call the library.
DEXLOCK_API void set_warning_handler(std::function<void(const std::string&)> handler);

}  // namespace dexlock
