#include "client/host/used_names.hpp"

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/digest.hpp"

namespace dexlock {
namespace {

constexpr std::uint64_t kNameBuckets = 1024;
constexpr std::size_t kNameBucketBytes = 1024;
constexpr std::size_t kNameFingerprintChars = 12;

struct NameFingerprint {
  std::uint64_t offset = 0;
  std::string text;

  NameFingerprint(std::string_view group, std::string_view lock_file) {
    constexpr std::size_t kBucketChars = 8;
    const std::string hash = sha256_hex(std::string(group) + ' ' + std::string(lock_file));
    std::from_chars(hash.data(), hash.data() + kBucketChars, offset, 16);
    offset = offset % kNameBuckets * kNameBucketBytes;
    text = hash.substr(kBucketChars, kNameFingerprintChars);
  }

  [[nodiscard]] std::size_t position_in(const std::string& bucket) const {
    std::size_t at = bucket.find(text);
    while (at != std::string::npos && at % kNameFingerprintChars != 0) {
      at = bucket.find(text, at + 1);
    }
    return at;
  }
};

}  // namespace

void note_used_name(const StatePath& state_dir, std::string_view group,
                    std::string_view lock_file) {
  const NameFingerprint name(group, lock_file);
  const auto move_to_front = [&](const std::optional<std::string>& before) {
    std::string bucket = before.value_or("");
    if (const std::size_t at = name.position_in(bucket); at != std::string::npos) {
      bucket.erase(at, kNameFingerprintChars);
    }
    bucket.insert(0, name.text);
    bucket.resize(kNameBucketBytes);
    return std::optional(bucket);
  };
  state_dir.host().edit_part(state_dir.path() / "used", name.offset, kNameBucketBytes,
                             move_to_front);
}

bool is_used_name(const StatePath& state_dir, std::string_view group, std::string_view lock_file) {
  const NameFingerprint name(group, lock_file);
  const auto bucket =
      state_dir.host().read_part(state_dir.path() / "used", name.offset, kNameBucketBytes);
  return bucket && name.position_in(*bucket) != std::string::npos;
}

}  // namespace dexlock
