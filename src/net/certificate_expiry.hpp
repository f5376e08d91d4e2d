// Judges the dates of the certificates that one side of a TLS connection uses.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <string>

#include "net/tls_context.hpp"

namespace dexlock {

// This is just under the 30 days at which 90-day certificates are usually renewed.
inline constexpr std::chrono::days kCertificateWarning{28};

struct CertificateFinding {
  bool unusable = false;  // Every new TLS connection fails.
  std::string text;       // One line. It is empty if there is nothing to report.
};

[[nodiscard]] CertificateFinding judge_certificates(TlsSide side, const CertificateDates& dates,
                                                    std::chrono::system_clock::time_point now);

}  // namespace dexlock
