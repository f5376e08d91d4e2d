// Converts between a key of the store and the JSON of its Lease.
//
// A version contains the Lease's uid and resourceVersion. The uid is essential: without it, an
// update of a deleted Lease would create the Lease again. An update replaces the whole object, so
// the version also carries the labels and annotations of other tools, which are written back.
//
// Threads: functions without state.
#pragma once

#include <string>

#include "client/backends/cas/rules/store.hpp"
#include "client/backends/kubernetes/plugin/json_path.hpp"

namespace dexlock {

inline constexpr const char* kLeaseKeyAnnotation = "dex-lock/key";
inline constexpr const char* kLeaseTextAnnotation = "dex-lock/state";
inline constexpr const char* kLeaseWakePrefix = "wake.dex-lock/";

// Returns an empty text unless the object has a uid and a resourceVersion.
[[nodiscard]] std::string version_of_lease(const nlohmann::json& lease);
// Returns the options that make a deletion conditional on the version.
[[nodiscard]] std::string lease_deletion_body(const std::string& version);
// The change must have a text.
[[nodiscard]] std::string lease_body(const std::string& name, const CasWrite& change);

}  // namespace dexlock
