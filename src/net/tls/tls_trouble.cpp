#include "net/tls/tls_trouble.hpp"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <cstring>
#include <string_view>

namespace dexlock {
namespace {

// As `side` names its own certificate, and whom it believes.
std::string_view certificate_of(TlsSide side) {
  return side == TlsSide::client ? "tls_certificate in options" : "--tls-certificate";
}

std::string_view authority_of(TlsSide side) {
  return side == TlsSide::client ? "tls_authority in options" : "--tls-authority";
}

}  // namespace

std::string why_not_believed(TlsSide side, long verdict) {
  const auto with = [](std::string_view reason, std::string_view remedy) {
    return fmt::format("its certificate is not trusted: {}; {}", reason, remedy);
  };
  const char* reason = X509_verify_cert_error_string(verdict);
  switch (verdict) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return with(reason, "renew the certificate on that machine");
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return with(reason, "check the clocks on both machines");
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return with("it was issued for a different name",
                  "lock_servers must use a name that appears in the server's certificate");
    default:
      return with(reason,
                  fmt::format("{} must contain the authority that signed it", authority_of(side)));
  }
}

std::string why_refused(TlsSide side, unsigned long why) {
  switch (ERR_GET_REASON(why)) {
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return fmt::format("TLS was refused: the local certificate has expired; renew {}",
                         certificate_of(side));
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return fmt::format(
          "TLS was refused: the local certificate was signed by an unknown authority; {} must be "
          "signed by an authority that the other side trusts",
          certificate_of(side));
    default:
      return "TLS was refused: " + openssl_text(why);
  }
}

std::string openssl_text(unsigned long error) {
  const char* const reason = ERR_SYSTEM_ERROR(error) ? std::strerror(ERR_GET_REASON(error))
                                                     : ERR_reason_error_string(error);
  if (reason != nullptr) {
    return reason;
  }
  return error == 0 ? "no reason given" : fmt::format("OpenSSL error {:#x}", error);
}

}  // namespace dexlock
