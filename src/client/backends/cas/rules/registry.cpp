#include "client/backends/cas/rules/registry.hpp"

#include <algorithm>

#include "base/fields.hpp"
#include "protocol/record/ids.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kShardHeader = "dex-lock-registry-1";

}  // namespace

LockBounds highest_bounds(const LockBounds& a, const LockBounds& b) {
  return {.count = std::max(a.count, b.count), .longest = std::max(a.longest, b.longest)};
}

RegistryPlace registry_place(std::string_view digest) {
  return {.key = std::string(kCasRegistryPrefix) + digest.front(),
          .entry = std::string(digest.substr(1, 16))};
}

void register_lock(RegistryShard& shard, const std::string& entry, const LockBounds& bounds) {
  LockBounds& stored = shard.entries[entry];
  stored.count = std::min(std::max(stored.count, shard.floor) + 1, kTokenCountMax);
  stored = highest_bounds(stored, bounds);
}

void unregister_lock(RegistryShard& shard, const std::string& entry, std::uint64_t count) {
  shard.floor = std::max({shard.floor, shard.entries[entry].count, count});
  shard.entries.erase(entry);
}

std::string shard_text(const RegistryShard& shard) {
  std::string text;
  append(text, kShardHeader, ' ', shard.generation, ' ', shard.serial, ' ', shard.floor, ' ',
         shard.entries.size());
  for (const auto& [entry, bounds] : shard.entries) {
    append(text, ' ', entry, ':', bounds.count, ':', bounds.longest.count());
  }
  return text;
}

std::optional<RegistryShard> parse_shard(std::string_view text) {
  constexpr std::size_t kHead = 5;
  const auto fields = split_fields(text, ' ', kHead + kShardEntriesMax);
  if (!fields || fields->size() < kHead || fields->front() != kShardHeader) {
    return std::nullopt;
  }
  const auto generation = parse_number((*fields)[1], kGenerationMax);
  const auto serial = parse_number((*fields)[2], INT64_MAX);
  const auto floor = parse_number((*fields)[3], kTokenCountMax);
  const auto size = parse_number((*fields)[4], kShardEntriesMax);
  if (!generation || *generation == 0 || !serial || !floor || size != fields->size() - kHead) {
    return std::nullopt;
  }
  RegistryShard shard{.generation = *generation, .serial = *serial, .floor = *floor, .entries = {}};
  for (std::size_t at = kHead; at < fields->size(); ++at) {
    const auto parts = split_fields((*fields)[at], ':', 3);
    if (!parts || parts->size() != 3) {
      return std::nullopt;
    }
    const auto count = parse_number((*parts)[1], kTokenCountMax);
    const auto longest = parse_number((*parts)[2], 2 * kSmallNumberMax);
    if (!count || !longest) {
      return std::nullopt;
    }
    shard.entries.emplace_hint(shard.entries.end(), parts->front(),
                               LockBounds{*count, std::chrono::milliseconds(*longest)});
  }
  return size == shard.entries.size() ? std::optional(std::move(shard)) : std::nullopt;
}

RegistryShard shard_in(const CasRoot& root, RegistryShard shard) {
  shard.floor = count_in(root, shard.generation, shard.floor);
  for (auto& [entry, bounds] : shard.entries) {
    bounds.count = count_in(root, shard.generation, bounds.count);
  }
  shard.generation = root.generation;
  return shard;
}

}  // namespace dexlock
