#include "net/no_proxy.hpp"

#include <gtest/gtest.h>

namespace dexlock::no_proxy_test {
namespace {

TEST(NoProxy, LoopbackIsAlwaysDirect) {
  for (const char* host : {"localhost", "127.3.0.1", "::1"}) {
    EXPECT_TRUE(bypasses_proxy(host, "443", "")) << host;
  }
}

TEST(NoProxy, MatchesNamesByWholeLabels) {
  for (const char* list : {"*", "api.corp.test", "corp.test", ".corp.test", "*.corp.test",
                           "other, CORP.test ,", "corp.test:443"}) {
    EXPECT_TRUE(bypasses_proxy("Api.corp.test", "443", list)) << list;
  }
  for (const char* list : {"", "orp.test", ".api.corp.test", "api.*", "corp.test:80", ":443",
                           "[:443", "0.0.0.0/0", "/0"}) {
    EXPECT_FALSE(bypasses_proxy("api.corp.test", "443", list)) << list;
  }
}

TEST(NoProxy, MatchesAddressesAndNetworks) {
  for (const char* list : {"192.0.2.200", "192.0.2.200:443", "192.0.2.128/25", "0.0.0.0/0"}) {
    EXPECT_TRUE(bypasses_proxy("192.0.2.200", "443", list)) << list;
  }
  for (const char* list : {"2.200", "192.0.2.0/25", "192.0.2.200/33", "192.0.2.0/", "::/0"}) {
    EXPECT_FALSE(bypasses_proxy("192.0.2.200", "443", list)) << list;
  }
  for (const char* list : {"2001:DB8:0::1", "[2001:db8::1]:443", "2001:db8::/32"}) {
    EXPECT_TRUE(bypasses_proxy("2001:db8::1", "443", list)) << list;
    EXPECT_FALSE(bypasses_proxy("2001:db9::1", "443", list)) << list;
  }
}

}  // namespace
}  // namespace dexlock::no_proxy_test
