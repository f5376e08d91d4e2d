#include "protocol/record/older_keys.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/random.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kOlderField = "older=";
constexpr std::size_t kKeyHashBytes = 10;

bool is_older_field(const std::string& field) { return field.starts_with(kOlderField); }

}  // namespace

// The hash is FNV-1a, followed by one step of SplitMix64 to spread it over all bits.
std::string job_key_hash(std::string_view key) {
  constexpr std::string_view kDigits =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::uint64_t bits = 0xCBF29CE484222325U;
  for (const char byte : key) {
    bits = (bits ^ static_cast<unsigned char>(byte)) * 0x100000001B3U;
  }
  bits = Random(bits).next();
  std::string hash;
  for (std::size_t i = 0; i < kKeyHashBytes; ++i, bits >>= 6U) {
    hash += kDigits[bits & 63U];
  }
  return hash;
}

std::vector<std::string> older_keys(const Record& record) {
  std::vector<std::string> hashes;
  const auto field = std::ranges::find_if(record.later_fields, is_older_field);
  if (field != record.later_fields.end() &&
      (field->size() - kOlderField.size()) % kKeyHashBytes == 0) {
    for (std::size_t at = kOlderField.size(); at < field->size(); at += kKeyHashBytes) {
      hashes.push_back(field->substr(at, kKeyHashBytes));
    }
  }
  return hashes;
}

void set_older_keys(Record& record, const std::vector<std::string>& hashes) {
  std::string text(kOlderField);
  for (const std::string& hash : hashes) {
    text += hash;
  }
  const auto field = std::ranges::find_if(record.later_fields, is_older_field);
  if (hashes.empty()) {
    std::erase_if(record.later_fields, is_older_field);
  } else if (field == record.later_fields.end()) {
    record.later_fields.push_back(std::move(text));
  } else {
    *field = std::move(text);
  }
}

bool has_older_key(const Record& record, std::string_view key) {
  if (key.empty()) {
    return false;
  }
  const auto hashes = older_keys(record);
  return std::ranges::find(hashes, job_key_hash(key)) != hashes.end();
}

}  // namespace dexlock
