// Reads and writes the one table of an LMDB transaction, with a checksum for every entry.
//
//   \0#KEY   the checksum of KEY and its text, followed by the time at which it was written
//   \0#      the stamp: the number of the last commit that kept all checksums up to date
//
// The checksums have keys of their own for two reasons. Released programs ignore such keys, so they
// can still use the store. And an entry that disappears leaves its checksum behind, because only
// erase() deletes both. A commit by a released program leaves the stamp behind, so its changes are
// not mistaken for damage.
//
// Functions that return an int return LMDB's error code.
//
// Threads: those of the transaction.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "store/key_table.hpp"

struct MDB_cursor;
struct MDB_txn;

namespace dexlock {

class CheckedTable {
 public:
  using Each = std::function<bool(std::string_view key, std::string_view text)>;

  // `last_commit` is the number of the commit that `txn` builds on or reads.
  CheckedTable(MDB_txn* txn, std::size_t last_commit);

  // Returns false if a released program made the last commit. Texts are not verified then.
  [[nodiscard]] bool is_current() const { return current_; }
  // Brings the checksums of some keys from `next` onwards up to date, and advances `next`. The call
  // that reaches the last key makes the table current.
  int update_checksums(std::string& next);
  // Must be called before a commit.
  int stamp();

  // Sets `text`, which is valid until the next change. Returns MDB_NOTFOUND if there is no entry.
  int get(std::string_view key, std::string_view& text);
  int put(std::string_view key, std::string_view text);
  // This has the effect of put(), but LMDB gets only the last text of each key, and only when a
  // cursor or the commit needs it. The transaction must not use put() or erase() afterwards.
  int put_later(std::string_view key, std::string_view text);
  int erase(std::string_view key);
  // Returns the seconds since 1970 at the last put(), or nothing if the entry has no checksum.
  [[nodiscard]] std::optional<std::chrono::seconds> written_at(std::string_view key);
  // Fills an empty table with the entries and checksums of `source`, without verifying them.
  int copy_from(CheckedTable& source);
  // Calls `each` in key order for the keys after `after` that do not begin with a zero byte, until
  // `each` returns false.
  int walk_after(std::string_view after, const Each& each);

  // A faster get() and put() for keys that come in order. It must not outlive the table.
  class Cursor {
   public:
    int find(std::string_view key, std::string_view& text);
    // Requires that find() has just returned an intact text for `key`.
    int replace(std::string_view key, std::string_view text);

   private:
    friend class CheckedTable;
    using Handle = std::unique_ptr<MDB_cursor, void (*)(MDB_cursor*)>;
    Cursor(CheckedTable& table, Handle entries, Handle checksums);
    CheckedTable* table_;
    Handle entries_;
    Handle checksums_;
  };
  int open_cursor(std::optional<Cursor>& cursor);

 private:
  using Found = std::optional<std::string_view>;
  struct Deferred {
    std::string text;
    std::chrono::milliseconds time{};
  };
  struct KeyHash : std::hash<std::string_view> {
    using is_transparent = void;
  };

  int put_deferred();
  int open_plain_cursor(std::optional<Cursor>& cursor);
  [[nodiscard]] Found verified(std::string_view key, Found text, Found checksum) const;
  template <class Lookup>
  int look_up(std::string_view key, std::string_view& text, const Lookup& lookup);
  std::string_view checksum_key(std::string_view key);

  MDB_txn* txn_;
  std::size_t last_commit_;
  bool current_ = true;
  bool changed_ = false;
  std::unordered_map<std::string, Deferred, KeyHash, std::equal_to<>> deferred_;
  std::string checksum_key_;  // reused, to avoid an allocation for each key
};

}  // namespace dexlock
