// The counterpart of tests/lib/skip-missing for GoogleTest. Call it from the test's own thread.
#pragma once

#include <gtest/gtest.h>

#include <cstdlib>
#include <string>
#include <string_view>

namespace dexlock::testing {

// Skips a test that lacks a server, a plugin or a tool, or fails it with DEXLOCK_STRICT=1. The
// caller has to return afterward.
inline void skip_missing(const std::string& reason) {
  const std::string message = reason + "; run tests/harness/install";
  const char* strict = std::getenv("DEXLOCK_STRICT");
  if (strict != nullptr && std::string_view(strict) == "1") {
    FAIL() << "DEXLOCK_STRICT=1 forbids skipping this test: " << message;
  }
  GTEST_SKIP() << "skipped: " << message;
}

}  // namespace dexlock::testing
