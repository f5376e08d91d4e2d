#include "net/pem_file.hpp"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "os/small_file.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kPemBytesMax = 1 << 20;  // all authorities of a system have a fifth of it

// DER begins with a sequence of more than 127 bytes; that of PKCS #12 with the number 3.
bool is_der(std::string_view text) {
  return text.size() > 1 && text[0] == '\x30' && (static_cast<unsigned char>(text[1]) & 0x80U) != 0;
}
bool is_pkcs12(std::string_view text) {
  constexpr std::size_t kHeadBytes = 4;
  return is_der(text) && text.size() > kHeadBytes &&
         text.substr(kHeadBytes).starts_with("\x02\x01\x03");
}

}  // namespace

Result<void> check_pem(PemKind kind, const std::filesystem::path& file, std::string_view text) {
  const bool key = kind == PemKind::key;
  const auto refuse = [&](std::string_view why, std::string_view command, std::string_view ending) {
    return fail(Errc::bad_config,
                fmt::format("{0}: {1}; run `openssl {2} -in {0} -out {0}.{3}` and use the new file",
                            file.native(), why, command, ending));
  };
  if (is_pkcs12(text)) {
    return refuse("is in PKCS #12 format, but PEM is required", "pkcs12 -nodes", "pem");
  }
  if (is_der(text)) {
    return refuse("is in DER format, but PEM is required",
                  key ? "pkey -inform DER" : "x509 -inform DER", "pem");
  }
  if (key && text.contains("ENCRYPTED")) {
    return refuse("is protected by a passphrase, which dex-lock cannot prompt for", "pkey",
                  "plain");
  }
  const std::string_view end_of_line = key ? "PRIVATE KEY-----" : "CERTIFICATE-----";
  if (!text.contains(end_of_line)) {
    return fail(Errc::bad_config,
                fmt::format("{}: contains no {} in PEM format; expected a line with -----BEGIN {}",
                            file.native(), key ? "private key" : "certificate", end_of_line));
  }
  return {};
}

Result<void> check_pem(const TlsFiles& files) {
  for (const auto& [kind, file] :
       {std::pair(PemKind::certificate, files.certificate), std::pair(PemKind::key, files.key),
        std::pair(PemKind::certificate, files.authority)}) {
    const auto text = read_small(file, kPemBytesMax);
    // The TLS library reads the whole file, so the start of a larger file proves nothing.
    const bool complete = text && text->size() < kPemBytesMax;
    const auto checked = complete ? check_pem(kind, file, *text) : Result<void>();
    if (!checked) {
      return checked;
    }
  }
  return {};
}

}  // namespace dexlock
