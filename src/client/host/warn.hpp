// Delivers the warnings that include/dexlock/warnings.hpp describes.
//
// Threads: any. Never waits for a full pipe.
#pragma once

#include <string>

namespace dexlock {

// Does nothing if this process has already delivered the same text.
void warn_once(const std::string& text);

}  // namespace dexlock
