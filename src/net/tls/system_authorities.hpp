// Finds the system's certificate authorities. OpenSSL looks only where it was built to look, but
// the static program runs on every distribution.
//
// Threads: any.
#pragma once

#include <filesystem>
#include <system_error>

namespace dexlock {

// Returns the first bundle that exists below `root`, or an empty path.
[[nodiscard]] inline std::filesystem::path system_authorities(const std::filesystem::path& root) {
  for (const char* file : {
           "etc/ssl/certs/ca-certificates.crt",                 // Debian, Alpine, Arch, NixOS
           "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora, RHEL, Amazon Linux
           "etc/pki/tls/certs/ca-bundle.crt",                   // their older releases
           "etc/ssl/ca-bundle.pem",                             // SUSE
           "etc/ssl/cert.pem",                                  // macOS, FreeBSD
       }) {
    if (std::error_code ignored; std::filesystem::is_regular_file(root / file, ignored)) {
      return root / file;
    }
  }
  return {};
}

}  // namespace dexlock
