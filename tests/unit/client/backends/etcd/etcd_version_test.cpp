#include "client/backends/etcd/rules/etcd_version.hpp"

#include <gtest/gtest.h>

namespace dexlock::etcd_version_test {
namespace {

TEST(EtcdVersion, KnowsTheReleasesThatAreUnsafeAfterACrash) {
  for (const char* version : {"3.4.0", "3.4.20", "3.5.0-rc.1", "3.5.2", "3.5.5"}) {
    EXPECT_TRUE(is_unsafe_after_crash(version)) << version;
    EXPECT_FALSE(is_too_old(version)) << version;
  }
  for (const char* version : {"3.4.21", "3.4.23", "3.5.6", "3.6.0", "4.0.0", "", "3.5", "x.y.z"}) {
    EXPECT_FALSE(is_unsafe_after_crash(version)) << version;
  }
}

}  // namespace
}  // namespace dexlock::etcd_version_test
