// The registry of a compare-and-swap store: which locks exist, and bounds on their tokens and
// leases. It lets a client continue safely when a lock's own key has been deleted.
//
// Threads: plain values and pure functions.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/backends/cas/rules/cas_root.hpp"

namespace dexlock {

struct LockBounds {
  std::uint64_t count = 0;              // No higher token has been granted.
  std::chrono::milliseconds longest{};  // No holder's timeout plus stop timeout has been longer.
  friend bool operator==(const LockBounds&, const LockBounds&) = default;
};

[[nodiscard]] LockBounds highest_bounds(const LockBounds& a, const LockBounds& b);

// A full shard still fits into the annotations of a Kubernetes object.
inline constexpr std::size_t kShardEntriesMax = 5000;

// The registry has 16 shards. The first digit of a name's digest selects the shard, and the next 16
// digits name the entry.
struct RegistryPlace {
  std::string key;
  std::string entry;
  std::string own_key = {};  // The lock registers here once its shard is closed.
};
inline constexpr std::string_view kShardDigits = "0123456789abcdef";
[[nodiscard]] std::vector<std::string> shard_keys();
[[nodiscard]] RegistryPlace registry_place(std::string_view digest);
[[nodiscard]] RegistryPlace registry_place_of_lock(const std::string& name);

struct RegistryShard {
  std::uint64_t generation = 1;
  std::uint64_t serial = 0;  // Every write increases it, so every write changes the version.
  std::uint64_t floor = 0;   // A lock without an entry counts from here.
  std::map<std::string, LockBounds> entries;
  // An upgrade closes each shard. A closed shard keeps the floor, but no entry is added or raised.
  bool is_closed = false;
};

// Returns the entry, or zero bounds if there is none.
[[nodiscard]] LockBounds bounds_in(const RegistryShard& shard, const std::string& entry);
// Returns the registry of a lock whose shard is closed. That is a shard with only its entry,
// which is stored under `own_key`. `own` is the value of that key, or empty. Both shards must be
// converted to one generation.
[[nodiscard]] RegistryShard own_registry(const RegistryShard& closed, RegistryShard own,
                                         const std::string& entry);

// Raises the entry to at least `bounds`. A stand-in's token follows from the entry and the floor,
// so this always raises the count above both. An old observation then never fits a later one.
void register_lock(RegistryShard& shard, const std::string& entry, const LockBounds& bounds);
// Replaces the entry of a free lock, which has granted `count` tokens, by a higher floor.
void unregister_lock(RegistryShard& shard, const std::string& entry, std::uint64_t count);

[[nodiscard]] std::string shard_text(const RegistryShard& shard);
[[nodiscard]] std::optional<RegistryShard> parse_shard(std::string_view text);
[[nodiscard]] RegistryShard shard_in(const CasRoot& root, RegistryShard shard);

}  // namespace dexlock
