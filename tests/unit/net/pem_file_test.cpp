#include "net/pem_file.hpp"

#include <gtest/gtest.h>

#include <string>

#include "unit/scratch_directory.hpp"

namespace dexlock::pem_file_test {
namespace {

constexpr std::string_view kCertificate = "-----BEGIN CERTIFICATE-----\nMII=\n";
constexpr std::string_view kKey = "-----BEGIN PRIVATE KEY-----\nMII=\n";

std::string refusal(PemKind kind, std::string_view text) {
  const auto checked = check_pem(kind, "x", text);
  return checked ? "" : checked.error().text;
}

TEST(PemFile, TakesWhatIsPem) {
  EXPECT_EQ(refusal(PemKind::certificate, kCertificate), "");
  EXPECT_EQ(refusal(PemKind::key, kKey), "");
  EXPECT_EQ(refusal(PemKind::key, "-----BEGIN EC PRIVATE KEY-----\n"), "");
  EXPECT_EQ(refusal(PemKind::certificate, "Subject: CN=a\n" + std::string(kCertificate)), "");
}

TEST(PemFile, SaysHowToMakePemOfSomethingElse) {
  using namespace std::string_view_literals;
  EXPECT_EQ(refusal(PemKind::certificate, "\x30\x82\x01\x0a\x30\x82"sv),
            "x: is in DER format, but PEM is required; run `openssl x509 -inform DER -in x -out "
            "x.pem` and use the new "
            "file");
  EXPECT_EQ(refusal(PemKind::key, "\x30\x82\x01\x0a\x02\x01\x00"sv),
            "x: is in DER format, but PEM is required; run `openssl pkey -inform DER -in x -out "
            "x.pem` and use the new "
            "file");
  EXPECT_EQ(refusal(PemKind::certificate, "\x30\x82\x01\x0a\x02\x01\x03"sv),
            "x: is in PKCS #12 format, but PEM is required; run `openssl pkcs12 -nodes -in x -out "
            "x.pem` and use the new "
            "file");
  for (const auto* begin : {"-----BEGIN ENCRYPTED PRIVATE KEY-----\n",
                            "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n"}) {
    EXPECT_EQ(refusal(PemKind::key, begin),
              "x: is protected by a passphrase, which dex-lock cannot prompt for; run `openssl "
              "pkey -in x "
              "-out x.plain` and use the new file");
  }
}

TEST(PemFile, SaysWhatIsMissing) {
  EXPECT_EQ(
      refusal(PemKind::certificate, kKey),
      "x: contains no certificate in PEM format; expected a line with -----BEGIN CERTIFICATE-----");
  EXPECT_EQ(
      refusal(PemKind::key, kCertificate),
      "x: contains no private key in PEM format; expected a line with -----BEGIN PRIVATE KEY-----");
}

TEST(PemFile, NamesTheFirstOfThreeFilesThatCannotBeUsed) {
  const ScratchDirectory place;
  const TlsFiles files{.certificate = place.path() / "certificate",
                       .key = place.path() / "key",
                       .authority = place.path() / "authority"};
  std::ofstream(files.certificate) << kCertificate;
  std::ofstream(files.authority) << "\x30\x82";
  const auto checked = check_pem(files);  // that the key is missing is said by who uses it
  ASSERT_FALSE(checked);
  EXPECT_EQ(checked.error().code, Errc::bad_config);
  EXPECT_TRUE(checked.error().text.starts_with(files.authority.native() + ": is in DER format"));
}

}  // namespace
}  // namespace dexlock::pem_file_test
