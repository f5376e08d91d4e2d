// Shell patterns for lock names, in which `*` also matches a slash.
//
// Threads: pure functions.
#pragma once

#include <fnmatch.h>

#include <string>

namespace dexlock {

[[nodiscard]] inline bool matches_name_pattern(const std::string& pattern,
                                               const std::string& name) {
  return ::fnmatch(pattern.c_str(), name.c_str(), 0) == 0;
}

// Returns a text with which every matching name starts. It has only printable ASCII characters
// below `~`, so a store can increment its last byte to get the end of the range.
[[nodiscard]] inline std::string name_pattern_prefix(const std::string& pattern) {
  std::string prefix;
  for (const char c : pattern) {
    if (c == '*' || c == '?' || c == '[' || c == '\\' || c <= ' ' || c >= '~') {
      break;
    }
    prefix += c;
  }
  return prefix;
}

}  // namespace dexlock
