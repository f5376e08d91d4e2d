#include "store/log_entry.hpp"

#include <string.h>

#include "base/checksum.hpp"
#include "base/fields.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kHeadFields = 6;

// Removes the entry at the start of `log` and returns it, if it is intact.
std::optional<LogEntry> take_entry(std::string_view& log) {
  const std::size_t line_end = log.substr(0, kLogEntryHeadBytesMax).find('\n');
  if (line_end == std::string_view::npos) {
    return std::nullopt;
  }
  const std::string_view line = log.substr(0, line_end);
  const auto fields = split_fields(line, ' ', kHeadFields);
  if (!fields || fields->size() != kHeadFields) {
    return std::nullopt;
  }
  const auto checkpoint = parse_number((*fields)[0], UINT64_MAX);
  const auto number = parse_number((*fields)[2], UINT64_MAX);
  const auto bytes = parse_number((*fields)[4], log.size() - line_end - 1);
  const auto sum = parse_number((*fields)[5], UINT64_MAX);
  if (!checkpoint || !number || !bytes || !sum) {
    return std::nullopt;
  }
  const std::string_view puts = log.substr(line_end + 1, *bytes);
  if (checksum_of(line.substr(0, line.rfind(' ')), puts) != *sum) {
    return std::nullopt;
  }
  log.remove_prefix(line_end + 1 + *bytes);
  const std::string_view table = (*fields)[3];
  const std::size_t plus = table.find('+');
  return LogEntry{.checkpoint = *checkpoint,
                  .batch = (*fields)[1],
                  .number = *number,
                  .table = table.substr(0, plus),
                  .synced = plus == std::string_view::npos
                                ? 0
                                : parse_number(table.substr(plus + 1), UINT64_MAX).value_or(0),
                  .puts = puts};
}

// Removes everything up to and including the next intact entry that begins with `start`.
std::optional<LogEntry> take_next_entry(std::string_view& log, std::string_view start) {
  while (const void* found = ::memmem(log.data(), log.size(), start.data(), start.size())) {
    log.remove_prefix(static_cast<std::size_t>(static_cast<const char*>(found) - log.data()));
    if (auto entry = take_entry(log)) {
      return entry;
    }
    log.remove_prefix(1);
  }
  return std::nullopt;
}

bool changes_records(const LogEntry& entry) {
  bool found = false;
  static_cast<void>(for_each_put(entry.puts, [&](Table table, std::string_view, std::string_view) {
    found |= table == Table::records;
    return Result<void>();
  }));
  return found;
}

}  // namespace

void note_put(std::string& puts, Table table, std::string_view key, std::string_view text) {
  append(puts, static_cast<char>(table), ' ', key.size(), ' ', text.size(), ' ', key, ' ', text,
         '\n');
}

Result<void> for_each_put(std::string_view puts, const EachPut& each) {
  while (!puts.empty()) {
    const std::size_t lengths_end = puts.size() < 2 ? std::string_view::npos : puts.find(' ', 2);
    const std::size_t head_end =
        lengths_end == std::string_view::npos ? lengths_end : puts.find(' ', lengths_end + 1);
    const auto key = head_end == std::string_view::npos
                         ? std::nullopt
                         : parse_number(puts.substr(2, lengths_end - 2), puts.size());
    const auto text =
        key ? parse_number(puts.substr(lengths_end + 1, head_end - lengths_end - 1), puts.size())
            : std::nullopt;
    if (!text || puts.size() - head_end < *key + *text + 3) {
      return fail(Errc::store_damaged,
                  "the store's log contains an invalid entry; check the disk, then replace this "
                  "server with dex-lock reconfigure");
    }
    if (auto done = each(static_cast<Table>(puts.front()), puts.substr(head_end + 1, *key),
                         puts.substr(head_end + 2 + *key, *text));
        !done) {
      return done;
    }
    puts.remove_prefix(head_end + *key + *text + 3);
  }
  return {};
}

std::string log_entry_text(const LogEntry& entry) {
  std::string text;
  text.reserve(kLogEntryHeadBytesMax + entry.puts.size());
  append(text, entry.checkpoint, ' ', entry.batch, ' ', entry.number, ' ', entry.table);
  if (entry.synced > 0) {
    append(text, '+', entry.synced);
  }
  append(text, ' ', entry.puts.size());
  append(text, ' ', checksum_of(text, entry.puts), '\n', entry.puts);
  return text;
}

std::vector<LogEntry> leading_entries(std::string_view log) {
  std::vector<LogEntry> entries;
  while (const auto entry = take_entry(log)) {
    const LogEntry& first = entries.empty() ? *entry : entries.front();
    if (entry->checkpoint != first.checkpoint || entry->batch != first.batch ||
        entry->number != entries.size()) {
      break;
    }
    entries.push_back(*entry);
  }
  return entries;
}

// A power cut can leave holes among the entries that were not synced, so an intact entry behind a
// hole is not enough. There is damage if the hole had been synced, or if the volatile table shows
// that the machine has not restarted. Earlier batches of the same checkpoint prove nothing: they
// changed no record and synced nothing, or else the checkpoint would have advanced.
bool later_entries_prove_damage(std::string_view log, const std::vector<LogEntry>& leading,
                                std::uint64_t checkpoint, std::string_view table) {
  const std::string start = std::to_string(checkpoint) + ' ';
  std::optional<LogEntry> previous;
  while (const auto entry = take_next_entry(log, start)) {
    const bool same_batch = !leading.empty() && entry->batch == leading.front().batch;
    const std::size_t readable = same_batch ? leading.size() : 0;
    if (entry->number < readable) {
      continue;
    }
    // Released programs do not write SYNCED, but they sync every change to the records too.
    const bool follows_sync =
        previous && previous->batch == entry->batch && changes_records(*previous);
    if (entry->synced > readable || follows_sync ||
        (entry->table == table && (same_batch || changes_records(*entry)))) {
      return true;
    }
    previous = entry;
  }
  return false;
}

}  // namespace dexlock
