// What people save where PEM is wanted, and the command that makes PEM of it.
//
// Threads: any.
#pragma once

#include <filesystem>
#include <string_view>

#include "dexlock/error.hpp"
#include "net/tls_context.hpp"

namespace dexlock {

enum class PemKind { certificate, key };

// bad_config: `text`, which is in `file`, is no such thing.
[[nodiscard]] Result<void> check_pem(PemKind kind, const std::filesystem::path& file,
                                     std::string_view text);
// The same of three files. One that cannot be read is left to whoever uses it.
[[nodiscard]] Result<void> check_pem(const TlsFiles& files);

}  // namespace dexlock
