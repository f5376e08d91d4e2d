// Recognizes YAML that would take too much time or memory to read. libyaml needs quadratic time for
// nested brackets and for anchors, and aliases multiply the work of every lookup.
//
// Threads: a function without state.
#pragma once

#include <string>
#include <string_view>

namespace dexlock {

// Returns "LINE: PROBLEM; REMEDY" if the first document exceeds a limit, or else an empty text.
// Syntax errors are left to the loader.
[[nodiscard]] std::string exceeded_yaml_limit(std::string_view text);

}  // namespace dexlock
