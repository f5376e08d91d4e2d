#include "client/backends/cas/rules/registry.hpp"

#include <algorithm>

#include "base/digest.hpp"
#include "base/fields.hpp"
#include "base/text.hpp"
#include "client/backends/cas/rules/moved_mark.hpp"
#include "protocol/record/ids.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kShardHeader = "dex-lock-registry-1";
constexpr std::string_view kClosedShardHeader = "dex-lock-registry-2";

}  // namespace

LockBounds highest_bounds(const LockBounds& a, const LockBounds& b) {
  return {.count = std::max(a.count, b.count), .longest = std::max(a.longest, b.longest)};
}

std::vector<std::string> shard_keys() {
  std::vector<std::string> keys;
  for (const char digit : kShardDigits) {
    keys.push_back(std::string(kCasRegistryPrefix) + digit);
  }
  return keys;
}

RegistryPlace registry_place(std::string_view digest) {
  return {.key = std::string(kCasRegistryPrefix) + digest.front(),
          .entry = std::string(digest.substr(1, 16))};
}

RegistryPlace registry_place_of_lock(const std::string& name) {
  RegistryPlace place = registry_place(sha256_hex(name));
  // In hexadecimal, the key does not match a pattern with which an operator deletes the lock's row.
  place.own_key = std::string(kCasEntryPrefix) + hex_text(name);
  return place;
}

LockBounds bounds_in(const RegistryShard& shard, const std::string& entry) {
  const auto found = shard.entries.find(entry);
  return found == shard.entries.end() ? LockBounds{} : found->second;
}

// Every registration raises the count, so the entry with the higher count is the later one.
RegistryShard own_registry(const RegistryShard& closed, RegistryShard own,
                           const std::string& entry) {
  own.floor = std::max(own.floor, closed.floor);
  if (const LockBounds old = bounds_in(closed, entry); old.count > bounds_in(own, entry).count) {
    own.entries = {{entry, old}};
    if (const auto gate = moved_gate(closed, entry)) {
      set_moved_mark(own, entry, *gate);
    }
  }
  return own;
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
  append(text, shard.is_closed ? kClosedShardHeader : kShardHeader, ' ', shard.generation, ' ',
         shard.serial, ' ', shard.floor, ' ', shard.entries.size());
  for (const auto& [entry, bounds] : shard.entries) {
    append(text, ' ', entry, ':', bounds.count, ':', bounds.longest.count());
  }
  return text;
}

std::optional<RegistryShard> parse_shard(std::string_view text) {
  constexpr std::size_t kHead = 5;
  const auto fields = split_fields(text, ' ', kHead + kShardEntriesMax);
  if (!fields || fields->size() < kHead ||
      (fields->front() != kShardHeader && fields->front() != kClosedShardHeader)) {
    return std::nullopt;
  }
  const auto generation = parse_number((*fields)[1], kGenerationMax);
  const auto serial = parse_number((*fields)[2], INT64_MAX);
  const auto floor = parse_number((*fields)[3], kTokenCountMax);
  const auto size = parse_number((*fields)[4], kShardEntriesMax);
  if (!generation || *generation == 0 || !serial || !floor || size != fields->size() - kHead) {
    return std::nullopt;
  }
  RegistryShard shard{.generation = *generation,
                      .serial = *serial,
                      .floor = *floor,
                      .entries = {},
                      .is_closed = fields->front() == kClosedShardHeader};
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
