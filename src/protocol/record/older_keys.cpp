#include "protocol/record/older_keys.hpp"

#include <cstdint>

#include "base/random.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/key_archive.hpp"

namespace dexlock {
namespace {

// Returns an empty string if the field is missing or malformed.
std::string_view joined_older_keys(const Record& record) {
  const std::string_view hashes = record.older_jobs.text().value_or("");
  return hashes.size() % kKeyHashBytes == 0 ? hashes : std::string_view();
}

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

std::optional<std::vector<std::string>> OlderJobsFormat::parse(std::string_view text) {
  return text.size() % kKeyHashBytes == 0 ? std::optional(split_key_hashes(text)) : std::nullopt;
}

std::string OlderJobsFormat::print(const std::vector<std::string>& value) {
  return join_key_hashes(value);
}

std::vector<std::string> split_key_hashes(std::string_view text) {
  std::vector<std::string> hashes;
  hashes.reserve(text.size() / kKeyHashBytes);
  for (std::size_t at = 0; at + kKeyHashBytes <= text.size(); at += kKeyHashBytes) {
    hashes.emplace_back(text.substr(at, kKeyHashBytes));
  }
  return hashes;
}

std::string join_key_hashes(const std::vector<std::string>& hashes) {
  std::string text;
  for (const std::string& hash : hashes) {
    text += hash;
  }
  return text;
}

std::vector<std::string> older_keys(const Record& record) {
  return record.older_jobs.value().value_or(std::vector<std::string>());
}

void set_older_keys(Record& record, const std::vector<std::string>& hashes) {
  if (hashes.empty() && key_archive(record) == KeyArchive()) {
    erase_extra(record, &Record::older_jobs);
  } else {
    set_extra(record, &Record::older_jobs, hashes);
  }
}

bool has_older_key(const Record& record, std::string_view key) {
  if (key.empty()) {
    return false;
  }
  const std::string hash = job_key_hash(key);
  const std::string_view hashes = joined_older_keys(record);
  for (std::size_t at = 0; at < hashes.size(); at += kKeyHashBytes) {
    if (hashes.substr(at, kKeyHashBytes) == hash) {
      return true;
    }
  }
  return false;
}

}  // namespace dexlock
