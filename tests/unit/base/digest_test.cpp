// Digests are part of stored file names, so they must never change. The expected values come from
// Python's hashlib.
#include "base/digest.hpp"

#include <gtest/gtest.h>

#include <string>

namespace dexlock::digest_test {

TEST(Digest, MatchesKnownValues) {
  EXPECT_EQ(sha256_hex(""), "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
  EXPECT_EQ(sha256_hex("abc"), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
  EXPECT_EQ(sha256_hex(std::string(1'000'000, 'a')),
            "cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0");
}

TEST(Digest, HandlesEveryByteValueAndEveryLengthOfPadding) {
  std::string bytes;
  std::string digests;
  for (int length = 0; length <= 300; ++length) {
    digests += sha256_hex(bytes);
    bytes += static_cast<char>(255 - length);
  }
  EXPECT_EQ(sha256_hex(digests),
            "a1df3645bbc2c70a3444e9e0e8688bd5a48b0b5611753a9df43a0b296278dc90");
}

}  // namespace dexlock::digest_test
