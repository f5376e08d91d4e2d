#include "net/http/base64.hpp"

#include <gtest/gtest.h>

namespace dexlock::base64_test {
namespace {

TEST(Base64, DecodesWhatItEncodesAtEveryLength) {
  EXPECT_EQ(to_base64("user:a"), "dXNlcjph");
  EXPECT_EQ(to_base64("\xff"), "/w==");
  for (std::string bytes; bytes.size() < 300; bytes += static_cast<char>(bytes.size() * 7)) {
    EXPECT_EQ(from_base64(to_base64(bytes)), bytes);
  }
}

TEST(Base64, ReadsAWrappedCertificate) {
  const std::string certificate(1000, '\xa7');
  const std::string text = to_base64(certificate);
  for (const std::size_t width : {61U, 64U, 76U, 200U}) {
    for (const char* separator : {"\n", "\r\n", " ", "\n  "}) {
      std::string wrapped;
      for (std::size_t at = 0; at < text.size(); at += width) {
        wrapped += text.substr(at, width) + separator;
      }
      EXPECT_EQ(from_base64(wrapped), certificate) << width;
    }
  }
}

TEST(Base64, RefusesOtherText) {
  for (const char* text : {"dXNl!jph", "dXNl-jph", "dXNlc", "/etc/ssl/ca.pem"}) {
    EXPECT_FALSE(from_base64(text)) << text;
  }
}

}  // namespace
}  // namespace dexlock::base64_test
