// SHA-256 [FIPS 180-4]. It is implemented here because no library for it is common to all supported
// systems, and loading OpenSSL would slow down every short command.
//
// Threads: pure function.
#pragma once

#include <string>
#include <string_view>

namespace dexlock {

// 64 lower-case hexadecimal digits.
[[nodiscard]] std::string sha256_hex(std::string_view bytes);

}  // namespace dexlock
