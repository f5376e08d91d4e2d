#include "net/certificate_expiry.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <string_view>

namespace dexlock {
namespace {

std::string certificate_date_text(std::chrono::sys_seconds time) {
  return fmt::format("{:%Y-%m-%d %H:%M} UTC",
                     fmt::gmtime(static_cast<std::time_t>(time.time_since_epoch().count())));
}

}  // namespace

CertificateFinding judge_certificates(TlsSide side, const CertificateDates& dates,
                                      std::chrono::system_clock::time_point now) {
  const bool server = side == TlsSide::server;
  // Nanoseconds would overflow for a certificate that is valid until the year 9999.
  const auto today = std::chrono::floor<std::chrono::seconds>(now);
  const std::string_view own = server ? "the server's certificate (--tls-certificate)"
                                      : "this client's certificate (tls_certificate)";
  const std::string_view authority =
      server ? "the client authority (--tls-authority)" : "the server authority (tls_authority)";
  if (today < dates.valid_from) {
    return {true, fmt::format("{} is not valid before {}; check the clock", own,
                              certificate_date_text(dates.valid_from))};
  }
  const auto expires = std::min(dates.expires, dates.authority_expires);
  if (expires - today >= kCertificateWarning) {
    return {};
  }
  const bool expired = today > expires;
  return {expired,
          fmt::format("{} {} on {}; renew it{}", expires == dates.expires ? own : authority,
                      expired ? "expired" : "expires", certificate_date_text(expires),
                      server ? " and send SIGHUP to the server" : "")};
}

}  // namespace dexlock
