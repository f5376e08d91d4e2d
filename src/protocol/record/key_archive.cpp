#include "protocol/record/key_archive.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <numeric>
#include <utility>

#include "base/fields.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/job_schedule.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/older_keys.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock {
namespace {

// These texts are stored on the servers, so they never change.
constexpr std::string_view kArchiveEntry = "older=archive:";
constexpr std::string_view kArchiveInfix = "+done.";
constexpr const char* kFinishedEntry = "finished";
constexpr const char* kResetEntry = "reset";

constexpr std::size_t kArchiveSuffixBytes = kArchiveInfix.size() + 2 * kKeyHashBytes + 1;

// Without slashes, the hash adds no folders to a name.
std::string hash_in_name(std::string_view hash) {
  std::string text(hash);
  std::ranges::replace(text, '/', '_');
  std::ranges::replace(text, '+', '-');
  return text;
}

// A hash cannot be reversed, so this tries the times before the recent due times. Their distances
// give the step, which also divides every shift of a time zone. A due time that is not found gets a
// record like any other key.
std::map<std::string, DueTime> due_times_among(const Record& record,
                                               const std::vector<std::string>& hashes) {
  constexpr int kStepsMax = 120'000;  // This covers a full list of a weekly job.
  std::vector<DueTime> recent;
  for (const DoneJob& job : record.done) {
    if (const auto due = parse_due_key(job.key)) {
      recent.push_back(*due);
    }
  }
  std::map<std::string, DueTime> found;
  if (recent.empty() || !stored_schedule(record)) {
    return found;
  }
  std::ranges::sort(recent);
  DueTime time = recent[recent.size() / 2];  // A host with a wrong clock cannot move the median.
  std::chrono::seconds step = std::chrono::minutes(30);
  for (const DueTime other : recent) {
    step = std::chrono::seconds(std::gcd(step.count(), (other - time).count()));
  }
  for (int steps = 0; steps < kStepsMax && found.size() < hashes.size(); ++steps) {
    time -= step;
    if (std::string hash = job_key_hash(due_key(time)); std::ranges::count(hashes, hash) > 0) {
      found.emplace(std::move(hash), time);
    }
  }
  return found;
}

}  // namespace

KeyArchive key_archive(const Record& record) {
  constexpr std::size_t kPartsMax = 16;
  for (const PlacedText& entry : record.older_jobs.entries()) {
    if (!entry.text.starts_with(kArchiveEntry)) {
      continue;
    }
    const auto parts =
        split_fields(std::string_view(entry.text).substr(kArchiveEntry.size()), ':', kPartsMax);
    if (parts && parts->size() >= 2) {  // A later version may append parts.
      const auto until = parse_wall_time((*parts)[1]).transform([](WallTime time) {
        return DueTime(std::chrono::floor<std::chrono::seconds>(time));
      });
      return {.id = std::string((*parts)[0] == "-" ? "" : (*parts)[0]), .done_until = until};
    }
  }
  return {};
}

void set_key_archive(Record& record, const KeyArchive& archive) {
  if (archive == key_archive(record)) {
    return;
  }
  if (!record.older_jobs.is_present()) {  // All versions read the hashes from the first entry.
    set_extra(record, &Record::older_jobs, {});
  }
  auto texts = extra_texts(record);
  erase_later_value(texts, kArchiveEntry);
  if (archive != KeyArchive()) {
    const auto& until = archive.done_until;
    set_later_value(
        texts, kArchiveEntry,
        (archive.id.empty() ? "-" : archive.id) + ':' +
            (until ? std::to_string(WallTime(until->time_since_epoch()).count()) : "-"));
  }
  set_extra_texts(record, std::move(texts));
}

std::string archive_id_from(std::string_view seed) { return hash_in_name(job_key_hash(seed)); }

bool is_past_due_time(const Record& record, std::string_view key) {
  const auto due = record.schedule.is_present() ? parse_due_key(key) : std::nullopt;
  return due && due <= key_archive(record).done_until;
}

// The name starts with the lock's, so that a permission for a prefix of names covers both.
std::string archive_prefix(std::string_view lock, std::string_view id) {
  std::string prefix(lock.substr(0, kLockNameBytesMax - kArchiveSuffixBytes));
  return prefix.append(kArchiveInfix).append(id) + '.';
}

std::string archived_key_name(std::string_view lock, std::string_view id, std::string_view hash) {
  return archive_prefix(lock, id) + hash_in_name(hash);
}

std::optional<std::string_view> lock_of_archived_key(std::string_view name) {
  if (name.size() <= kArchiveSuffixBytes) {
    return std::nullopt;
  }
  const std::string_view lock = name.substr(0, name.size() - kArchiveSuffixBytes);
  const bool matches = name.substr(lock.size()).starts_with(kArchiveInfix) &&
                       name[name.size() - kKeyHashBytes - 1] == '.';
  return matches ? std::optional(lock) : std::nullopt;
}

ArchivedKey archived_key(const Record& record) {
  ArchivedKey key;
  for (const DoneJob& entry : record.done) {
    key.at = std::max(key.at, WallTime(static_cast<WallTime::rep>(entry.at)));
  }
  if (const DoneJob* entry = done_job(record, kFinishedEntry)) {
    key.finished = entry->token;
  }
  if (const DoneJob* entry = done_job(record, kResetEntry)) {
    key.reset = entry->token;
  }
  return key;
}

Change raise_archived_key(const Record& base, const ArchivedKey& key, const OpId& op) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (base.gate.state != GateState::open) {
    return Change::decline(Declined::gate_closed);
  }
  const ArchivedKey stored = archived_key(base);
  const auto at = static_cast<std::uint64_t>(std::max(stored.at, key.at).count());
  Record next = base;
  next.op = op;
  next.done = {{.key = kFinishedEntry, .token = std::max(stored.finished, key.finished), .at = at},
               {.key = kResetEntry, .token = std::max(stored.reset, key.reset), .at = at}};
  std::erase_if(next.done, [](const DoneJob& entry) { return entry.token.value == 0; });
  return Change::write_if_room(std::move(next));
}

bool is_full_of_keys(const Record& record) {
  return record.older_jobs.text().value_or("").size() >= kOlderKeysFull * kKeyHashBytes;
}

KeyOverflow key_overflow(const Record& record, std::string_view seed) {
  KeyOverflow overflow{.archive = key_archive(record)};
  const auto hashes = older_keys(record);
  if (hashes.size() < kOlderKeysFull) {
    return overflow;
  }
  overflow.leaving.assign(hashes.end() - kArchiveBatch, hashes.end());
  const auto due_times = due_times_among(record, overflow.leaving);
  for (const std::string& hash : overflow.leaving) {
    if (const auto due = due_times.find(hash); due != due_times.end()) {
      overflow.archive.done_until =
          std::max(overflow.archive.done_until, std::optional(due->second));
    } else {
      overflow.to_archive.push_back(hash);
    }
  }
  if (!overflow.to_archive.empty() && overflow.archive.id.empty()) {
    overflow.archive.id = archive_id_from(seed);
  }
  return overflow;
}

Change drop_overflow(const Record& base, const KeyOverflow& overflow, FencingToken token,
                     const OpId& op) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (base.find(token) == nullptr) {
    return Change::decline(Declined::not_held);
  }
  auto hashes = older_keys(base);
  const auto removed = std::erase_if(hashes, [&](const std::string& hash) {
    return std::ranges::count(overflow.leaving, hash) > 0;
  });
  if (removed < overflow.leaving.size()) {
    return Change::write(base);
  }
  Record next = base;
  next.op = op;
  set_key_archive(next, overflow.archive);
  set_older_keys(next, hashes);
  return Change::write_if_room(std::move(next));
}

}  // namespace dexlock
