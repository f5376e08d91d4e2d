#include "client/backends/s3/plugin/s3_address.hpp"

#include <gtest/gtest.h>

#include "client/backends/backend.hpp"
#include "client/config/config.hpp"
#include "client/config/server_entry.hpp"

namespace dexlock::s3_address_test {
namespace {

std::string place(std::string_view text) {
  const ServerEntry entry = parse_server_entry(text).value();
  return entry.backend->place(entry, {}).key;
}

TEST(S3Address, EquivalentSpellingsShareTheirSavedState) {
  EXPECT_EQ(place("s3://b/p"), place("S3://b/p/?region=eu-west-1&style=path"));
  EXPECT_EQ(place("s3://b?endpoint=https://h"), place("s3://b/?endpoint=https%3A%2F%2FH:443/"));
  for (const char* other : {"s3://b/P", "s3://b/p/q", "s3://b/p?region=cn-north-1",
                            "s3://b/p?region=us-gov-west-1", "s3://b/p?endpoint=https://h"}) {
    EXPECT_NE(place("s3://b/p"), place(other));
  }
}

TEST(S3Address, RefusesAmbiguousAddressesAndHidesSecrets) {
  for (const char* text :
       {"s3://", "s3://b//p", "s3://b/p/..", "s3://b/p/lock", "s3://b/root",
        "s3://b?endpoint=http://h/b", "s3://b?endpoint=http://b.h",
        "s3://b?endpoint=", "s3://b?endpoint=h", "s3://b?region=auto", "s3://b?region=a.b",
        "s3://b?endpoint=http://h&endpoint=http://i", "s3://id:HIDDEN@b/p", "s3://id:a/HIDDEN@b",
        "s3://b?endpoint=https://id:HIDDEN@h", "s3://b?endpoint=https://id:1/HIDDEN@h",
        "s3://b?X-Amz-Signature=HIDDEN"}) {
    const auto entry = parse_server_entry(text);
    ASSERT_FALSE(entry) << text;
    EXPECT_FALSE(entry.error().text.contains("HIDDEN")) << text;
  }
}

}  // namespace

}  // namespace dexlock::s3_address_test
