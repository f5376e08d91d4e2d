// Delivers the warnings that include/dexlock/warnings.hpp describes.
//
// Threads: any. Never waits for a full pipe.
#pragma once

#include <string>

namespace dexlock {

void deliver_warning(const std::string& text);

// Does nothing if this process has already delivered the same text.
void warn_once(const std::string& text);

// Some warnings are only for applications. This is true unless the process is a dex-lock command
// that does not work for one. A child of fork() inherits the value.
[[nodiscard]] bool serves_application();
void set_serves_application(bool serves) noexcept;

}  // namespace dexlock
