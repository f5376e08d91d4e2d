// The key `origin` says in which table the root belongs, and since when the database has had only
// promotions. It is separate from the root, so that version 0.8.0 can still read that.
//
// Threads: plain values and pure functions.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "client/backends/cas/rules/cas_root.hpp"

namespace dexlock {

struct CasOrigin {
  std::string incarnation;
  CasLineage lineage;  // The generation `ancestry.promoted_since` had this timeline.
  std::string database_name;
  RootAncestry ancestry;
  friend bool operator==(const CasOrigin&, const CasOrigin&) = default;
};

[[nodiscard]] std::string origin_text(const CasOrigin& origin);
[[nodiscard]] std::optional<CasOrigin> parse_origin(std::string_view text);

struct LocatedRoot {
  CasRoot root;
  std::optional<CasOrigin> new_origin = {};  // A client must store this before it stores the root.
};

// Returns what the root must be before a client may use the store. `seen` is the read that returned
// `stored`. Returns nothing if the origin cannot be parsed.
[[nodiscard]] std::optional<LocatedRoot> locate_root(CasRoot stored, const CasRead& seen,
                                                     std::chrono::milliseconds wall_time);

}  // namespace dexlock
