#include "store/checked_table.hpp"

#include <lmdb.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <utility>
#include <vector>

#include "base/checksum.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

constexpr MDB_dbi kUnnamedDb = 1;  // LmdbEnv checks this number when it opens an environment.
constexpr std::string_view kChecksumPrefix{"\0#", 2};
constexpr std::string_view kAfterChecksums{"\0$", 2};
// A longer key leaves no room for the prefix and has no checksum. Lock names are far shorter.
constexpr std::size_t kCheckedKeyBytesMax = 511 - kChecksumPrefix.size();
// The checksums that one transaction updates must fit into the room that LmdbEnv keeps for it.
constexpr std::size_t kUpdateBytesMax = std::size_t{2} << 20U;
constexpr std::size_t kChecksumOverheadBytes = 24;

MDB_val to_lmdb(std::string_view text) {
  // LMDB does not write through this pointer. Its C interface has no const.
  return {.mv_size = text.size(), .mv_data = const_cast<char*>(text.data())};
}

std::string_view from_lmdb(const MDB_val& value) {
  return {static_cast<const char*>(value.mv_data), value.mv_size};
}

std::string bytes_of_number(std::uint64_t number) {
  std::string bytes(sizeof number, '\0');
  std::memcpy(bytes.data(), &number, sizeof number);
  return bytes;
}

std::string checksum_bytes(std::string_view key, std::string_view text) {
  return bytes_of_number(checksum_of(key, text));
}

// The time tells `dex-lock prune` how long a lock has been idle. It costs no write of its own here.
std::string dated_checksum(std::string_view key, std::string_view text,
                           std::chrono::milliseconds time = wall_time()) {
  const auto seconds = static_cast<std::uint32_t>(time / std::chrono::seconds(1));
  std::string bytes = checksum_bytes(key, text);
  bytes.append(sizeof seconds, '\0');
  std::memcpy(bytes.data() + sizeof(std::uint64_t), &seconds, sizeof seconds);
  return bytes;
}

bool has_checksum_of(std::optional<std::string_view> stored, std::string_view key,
                     std::string_view text) {
  return stored && stored->starts_with(checksum_bytes(key, text));
}

std::string stamp_of(const std::string& commit) { return commit + checksum_bytes("", commit); }

int get_entry(MDB_txn* txn, std::string_view key, std::optional<std::string_view>& text) {
  MDB_val wanted = to_lmdb(key);
  MDB_val found{};
  const int code = mdb_get(txn, kUnnamedDb, &wanted, &found);
  text = code == MDB_SUCCESS ? std::optional(from_lmdb(found)) : std::nullopt;
  return code == MDB_NOTFOUND ? MDB_SUCCESS : code;
}

int put_entry(MDB_txn* txn, std::string_view key, std::string_view text) {
  MDB_val wanted = to_lmdb(key);
  MDB_val value = to_lmdb(text);
  return mdb_put(txn, kUnnamedDb, &wanted, &value, 0);
}

// Where a cursor stands. `text` is empty after the last entry and after an error.
struct CursorPosition {
  int code = MDB_SUCCESS;
  std::string_view key;
  std::optional<std::string_view> text;
};

CursorPosition move_cursor(MDB_cursor* cursor, MDB_cursor_op how, std::string_view to = {}) {
  MDB_val key = to_lmdb(to);
  MDB_val text{};
  const int code = mdb_cursor_get(cursor, &key, &text, how);
  if (code != MDB_SUCCESS) {
    return {code == MDB_NOTFOUND ? MDB_SUCCESS : code, {}, std::nullopt};
  }
  return {code, from_lmdb(key), from_lmdb(text)};
}

int find_near(MDB_cursor* cursor, std::string_view key, std::optional<std::string_view>& text) {
  CursorPosition at = move_cursor(cursor, MDB_NEXT);
  if (!at.text || at.key != key) {
    at = move_cursor(cursor, MDB_SET, key);
  }
  text = at.text;
  return at.code;
}

int put_at(MDB_cursor* cursor, std::string_view key, std::string_view text, unsigned flags = 0) {
  MDB_val wanted = to_lmdb(key);
  MDB_val value = to_lmdb(text);
  return mdb_cursor_put(cursor, &wanted, &value, flags);
}

}  // namespace

// Released programs never write the stamp, so a damaged stamp is no reason to stop verifying.
CheckedTable::CheckedTable(MDB_txn* txn, std::size_t last_commit)
    : txn_(txn), last_commit_(last_commit) {
  Found stamp;
  if (get_entry(txn_, kChecksumPrefix, stamp) != MDB_SUCCESS) {
    return;
  }
  if (!stamp) {
    current_ = last_commit_ == 0;
    return;
  }
  const std::string commit(stamp->substr(0, sizeof(std::uint64_t)));
  current_ = commit == bytes_of_number(last_commit_) || *stamp != stamp_of(commit);
}

int CheckedTable::stamp() {
  const int code = put_deferred();
  return code == MDB_SUCCESS && current_ && changed_
             ? put_entry(txn_, kChecksumPrefix, stamp_of(bytes_of_number(last_commit_ + 1)))
             : code;
}

int CheckedTable::update_checksums(std::string& next) {
  std::optional<Cursor> cursor;
  if (const int code = open_cursor(cursor); code != MDB_SUCCESS) {
    return code;
  }
  MDB_cursor* entries = cursor->entries_.get();
  auto at = move_cursor(entries, MDB_SET_RANGE, next.empty() ? kAfterChecksums : next);
  for (std::size_t bytes = 0; at.text; at = move_cursor(entries, MDB_NEXT)) {
    bytes += at.key.size() + kChecksumOverheadBytes;
    if (bytes > kUpdateBytesMax) {
      next = at.key;
      return MDB_SUCCESS;
    }
    if (at.key.size() > kCheckedKeyBytesMax) {
      continue;
    }
    const std::string_view key = checksum_key(at.key);
    Found stored;
    int code = get_entry(txn_, key, stored);
    if (code == MDB_SUCCESS && !has_checksum_of(stored, at.key, *at.text)) {
      code = put_entry(txn_, key, dated_checksum(at.key, *at.text));
    }
    if (code != MDB_SUCCESS) {
      return code;
    }
  }
  current_ = changed_ = at.code == MDB_SUCCESS;
  return at.code;
}

std::string_view CheckedTable::checksum_key(std::string_view key) {
  return checksum_key_.assign(kChecksumPrefix).append(key);
}

CheckedTable::Found CheckedTable::verified(std::string_view key, Found text, Found checksum) const {
  if (!text) {
    return checksum ? Found(kDamagedText) : std::nullopt;
  }
  const bool intact =
      !current_ || key.size() > kCheckedKeyBytesMax || has_checksum_of(checksum, key, *text);
  return intact ? text : kDamagedText;
}

template <class Lookup>
int CheckedTable::look_up(std::string_view key, std::string_view& text, const Lookup& lookup) {
  Found stored;
  Found checksum;
  int code = lookup(false, key, stored);
  if (code == MDB_SUCCESS && key.size() <= kCheckedKeyBytesMax) {
    code = lookup(true, checksum_key(key), checksum);
  }
  if (code != MDB_SUCCESS) {
    return code;
  }
  const Found found = verified(key, stored, checksum);
  text = found.value_or(std::string_view());
  return found ? MDB_SUCCESS : MDB_NOTFOUND;
}

int CheckedTable::get(std::string_view key, std::string_view& text) {
  if (const auto at = deferred_.find(key); at != deferred_.end()) {
    text = at->second.text;
    return MDB_SUCCESS;
  }
  return look_up(key, text, [&](bool, std::string_view wanted, Found& found) {
    return get_entry(txn_, wanted, found);
  });
}

int CheckedTable::put(std::string_view key, std::string_view text) {
  changed_ = true;
  const int code = put_entry(txn_, key, text);
  return code != MDB_SUCCESS || !current_ || key.size() > kCheckedKeyBytesMax
             ? code
             : put_entry(txn_, checksum_key(key), dated_checksum(key, text));
}

int CheckedTable::put_later(std::string_view key, std::string_view text) {
  if (!current_ || key.size() > kCheckedKeyBytesMax) {
    return put(key, text);
  }
  changed_ = true;
  auto at = deferred_.find(key);
  if (at == deferred_.end()) {
    at = deferred_.emplace(key, Deferred()).first;
  }
  at->second.text = text;
  at->second.time = wall_time();
  return MDB_SUCCESS;
}

// The keys are sorted, so the cursors are often on the right pages already. After an error the
// texts stay deferred, and the transaction can no longer commit.
int CheckedTable::put_deferred() {
  if (deferred_.empty()) {
    return MDB_SUCCESS;
  }
  std::vector<std::pair<std::string_view, const Deferred*>> sorted;
  for (const auto& [key, put] : deferred_) {
    sorted.emplace_back(key, &put);
  }
  std::ranges::sort(sorted, {}, [](const auto& one) { return one.first; });
  std::optional<Cursor> cursor;
  int code = open_plain_cursor(cursor);
  for (auto at = sorted.begin(); code == MDB_SUCCESS && at != sorted.end(); ++at) {
    const auto& [key, put] = *at;
    code = put_at(cursor->entries_.get(), key, put->text);
    if (code == MDB_SUCCESS) {
      code = put_at(cursor->checksums_.get(), checksum_key(key),
                    dated_checksum(key, put->text, put->time));
    }
  }
  if (code == MDB_SUCCESS) {
    deferred_.clear();
  }
  return code;
}

int CheckedTable::erase(std::string_view key) {
  changed_ = true;
  for (const std::string_view one : {key, checksum_key(key)}) {
    MDB_val wanted = to_lmdb(one);
    if (const int code = mdb_del(txn_, kUnnamedDb, &wanted, nullptr);
        code != MDB_SUCCESS && code != MDB_NOTFOUND) {
      return code;
    }
  }
  return MDB_SUCCESS;
}

std::optional<std::chrono::seconds> CheckedTable::written_at(std::string_view key) {
  Found stored;
  std::uint32_t seconds = 0;
  if (put_deferred() != MDB_SUCCESS || get_entry(txn_, checksum_key(key), stored) != MDB_SUCCESS ||
      !stored || stored->size() != sizeof(std::uint64_t) + sizeof seconds) {
    return std::nullopt;
  }
  std::memcpy(&seconds, stored->data() + sizeof(std::uint64_t), sizeof seconds);
  return std::chrono::seconds(seconds);
}

int CheckedTable::copy_from(CheckedTable& source) {
  std::optional<Cursor> cursor;
  if (const int code = source.open_cursor(cursor); code != MDB_SUCCESS) {
    return code;
  }
  changed_ = true;
  current_ = source.current_;
  auto at = move_cursor(cursor->entries_.get(), MDB_FIRST);
  for (; at.text; at = move_cursor(cursor->entries_.get(), MDB_NEXT)) {
    MDB_val key = to_lmdb(at.key);
    MDB_val text = to_lmdb(*at.text);
    const bool is_stamp = at.key == kChecksumPrefix;
    if (const int code =
            is_stamp ? MDB_SUCCESS : mdb_put(txn_, kUnnamedDb, &key, &text, MDB_APPEND);
        code != MDB_SUCCESS) {
      return code;
    }
  }
  return at.code;
}

// Entries and checksums are in the same order, so one pass also finds the entries that are missing.
int CheckedTable::walk_after(std::string_view after, const Each& each) {
  std::optional<Cursor> cursor;
  if (const int code = open_cursor(cursor); code != MDB_SUCCESS) {
    return code;
  }
  const std::string_view first = after.empty() ? "\x01" : after;
  auto entry = move_cursor(cursor->entries_.get(), MDB_SET_RANGE, first);
  auto checksum = move_cursor(cursor->checksums_.get(), MDB_SET_RANGE,
                              checksum_key(first.substr(0, kCheckedKeyBytesMax)));
  while (entry.code == MDB_SUCCESS && checksum.code == MDB_SUCCESS) {
    const bool checksums_left = checksum.text && checksum.key.starts_with(kChecksumPrefix);
    if (!entry.text && !checksums_left) {
      break;
    }
    const std::string_view checked =
        checksum.key.substr(checksums_left ? kChecksumPrefix.size() : 0);
    const bool has_entry = entry.text && (!checksums_left || entry.key <= checked);
    const bool has_checksum = checksums_left && (!entry.text || checked <= entry.key);
    const std::string_view key = has_entry ? entry.key : checked;
    if (key > after && !key.starts_with('\0') &&
        !each(key, *verified(key, has_entry ? entry.text : std::nullopt,
                             has_checksum ? checksum.text : std::nullopt))) {
      break;
    }
    entry = has_entry ? move_cursor(cursor->entries_.get(), MDB_NEXT) : entry;
    checksum = has_checksum ? move_cursor(cursor->checksums_.get(), MDB_NEXT) : checksum;
  }
  return entry.code != MDB_SUCCESS ? entry.code : checksum.code;
}

int CheckedTable::open_cursor(std::optional<Cursor>& cursor) {
  const int code = put_deferred();
  return code == MDB_SUCCESS ? open_plain_cursor(cursor) : code;
}

int CheckedTable::open_plain_cursor(std::optional<Cursor>& cursor) {
  int code = MDB_SUCCESS;
  const auto open_one = [&] {
    MDB_cursor* raw = nullptr;
    code = code == MDB_SUCCESS ? mdb_cursor_open(txn_, kUnnamedDb, &raw) : code;
    return Cursor::Handle(raw, &mdb_cursor_close);
  };
  auto entries = open_one();
  auto checksums = open_one();
  if (code == MDB_SUCCESS) {
    cursor = Cursor(*this, std::move(entries), std::move(checksums));
  }
  return code;
}

CheckedTable::Cursor::Cursor(CheckedTable& table, Handle entries, Handle checksums)
    : table_(&table), entries_(std::move(entries)), checksums_(std::move(checksums)) {}

int CheckedTable::Cursor::find(std::string_view key, std::string_view& text) {
  return table_->look_up(key, text, [&](bool is_checksum, std::string_view wanted, Found& found) {
    return find_near((is_checksum ? checksums_ : entries_).get(), wanted, found);
  });
}

int CheckedTable::Cursor::replace(std::string_view key, std::string_view text) {
  table_->changed_ = true;
  const int code = put_at(entries_.get(), key, text, MDB_CURRENT);
  return code != MDB_SUCCESS || !table_->current_ || key.size() > kCheckedKeyBytesMax
             ? code
             : put_at(checksums_.get(), table_->checksum_key(key), dated_checksum(key, text),
                      MDB_CURRENT);
}

}  // namespace dexlock
