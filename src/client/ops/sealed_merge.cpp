#include "client/ops/sealed_merge.hpp"

#include <algorithm>
#include <utility>

#include "protocol/record/key_file_name.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

// A server that is this many records ahead of the merge is not asked for another page.
constexpr std::size_t kReadAheadRecords = 8192;

}  // namespace

void SealedMerge::add(std::size_t source, SealedRecords page) {
  Source& from = sources_.at(source);
  from.complete = !page.more;
  for (SealedRecord& record : page.records) {
    if (record.name.starts_with(kUnnamedRecordPrefix)) {
      from.unnamed.insert(record.name.substr(kUnnamedRecordPrefix.size()));
      continue;
    }
    from.covered = record.name;
    if (record.name > merged_) {
      from.records.push_back(std::move(record));
    }
  }
}

std::optional<std::string> SealedMerge::resume_after(std::size_t source) const {
  const Source& from = sources_.at(source);
  if (from.complete || from.given_up || from.records.size() >= kReadAheadRecords) {
    return std::nullopt;
  }
  return std::max(from.covered, merged_);
}

std::optional<std::string> SealedMerge::lowest_name() const {
  const std::string* lowest = nullptr;
  for (const auto& [index, source] : sources_) {
    if (!source.records.empty() && (lowest == nullptr || source.records.front().name < *lowest)) {
      lowest = &source.records.front().name;
    }
  }
  return lowest != nullptr ? std::optional(*lowest) : std::nullopt;
}

std::optional<SealedRecord> SealedMerge::next() {
  while (const auto name = lowest_name()) {
    auto record = merge(*name);
    if (!record) {
      break;
    }
    merged_ = *name;
    for (auto& [index, source] : sources_) {
      if (!source.records.empty() && source.records.front().name == *name) {
        source.records.pop_front();
      }
      if (!source.unnamed.empty()) {
        source.unnamed.erase(key_file_name(*name));
      }
    }
    if (record->durable.value || !record->tickets.empty()) {
      return record;
    }
  }
  return std::nullopt;
}

std::optional<SealedRecord> SealedMerge::merge(const std::string& name) {
  std::vector<SealedRecord> sound;
  std::vector<std::size_t> behind;
  std::size_t read = 0;
  for (const auto& [index, source] : sources_) {
    if (!source.complete && source.covered < name) {
      if (!source.given_up) {
        behind.push_back(index);
      }
      continue;
    }
    ++read;
    if (!source.records.empty() && source.records.front().name == name) {
      if (!source.records.front().damaged) {
        sound.push_back(source.records.front());
      }
    } else if (source.unnamed.empty() || !source.unnamed.contains(key_file_name(name))) {
      sound.push_back({.name = name, .durable = absent_record(last_), .tickets = {}});
    }
  }
  awaited_.clear();
  if (sound.size() >= majority(members_)) {
    return carried_over(sound, members_, next_);
  }
  if (read < majority(members_)) {
    return std::nullopt;
  }
  if (!behind.empty()) {
    awaited_ = std::move(behind);
    return std::nullopt;
  }
  frozen_.push_back(name);
  return quarantined(name, sound, last_, next_);
}

std::size_t SealedMerge::complete_sources() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(sources_, [](const auto& one) { return one.second.complete; }));
}

bool SealedMerge::finished() const {
  return complete_sources() >= majority(members_) && !lowest_name() &&
         (unnamed().empty() || complete_sources() == usable_sources());
}

std::size_t SealedMerge::usable_sources() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      sources_, [](const auto& one) { return one.second.complete || !one.second.given_up; }));
}

std::vector<std::string> SealedMerge::unnamed() const {
  std::map<std::string, std::size_t> damaged_on;
  for (const auto& [index, source] : sources_) {
    for (const std::string& key : source.unnamed) {
      ++damaged_on[key];
    }
  }
  std::vector<std::string> keys;
  for (const auto& [key, count] : damaged_on) {
    if (complete_sources() < count + majority(members_)) {
      keys.push_back(key);
    }
  }
  return keys;
}

}  // namespace dexlock
