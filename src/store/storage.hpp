// The storage under an acceptor. It has two tables of opaque texts: the durable records, and a
// volatile ("soft") table that is never synced. Several processes can use one storage at once.
//
// An implementation provides transactions, clocks and the replacement of whole tables. The rules on
// top of those are not virtual, so they are the same on LMDB (embedded_store.hpp) and in the
// simulator's memory.
//
// Invariants:  a change to the records is durable before its call returns;
//              the volatile table keeps its contents for as long as boot() stays the same.
// Threads:     as the implementation allows.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"
#include "protocol/wire/server_facts.hpp"
#include "store/generation.hpp"
#include "store/hold_slots.hpp"
#include "store/key_table.hpp"
#include "store/parsed_cells.hpp"
#include "store/sealed_storage.hpp"

namespace dexlock {

class Storage {
 public:
  // A cell is everything that is stored under one key. A damaged text reads as kDamagedText.
  struct Cell {
    std::optional<std::string> durable;
    std::optional<std::string> soft;
    std::string boot;              // Only read() sets this. A change receives it as an argument.
    std::uint64_t generation = 0;  // This counts how often unsynced changes were lost.
    TokenFloor floor{};
    std::optional<std::string> closed;  // This says why the key, which is new, cannot be used.
    // If the texts are unchanged since the last change, this may be that change's `parsed`, and the
    // texts are left out. A change may edit it in place if it also returns the matching texts.
    std::shared_ptr<void> parsed;
  };
  // A part that is not set stays unchanged.
  struct Change {
    std::optional<std::string> durable;
    std::optional<std::string> soft;
    bool unsynced = false;  // Losing `soft` before sync_all() must raise the generation.
    std::function<std::string(std::string_view)> aside;  // This maps the old aside() to the new.
    std::shared_ptr<void> parsed;  // This is the caller's own form of the two texts.
  };
  using ChangeFunction = std::function<Change(const Cell&, std::string_view boot)>;
  struct Item {
    std::string_view key;
    ChangeFunction fn;
  };
  static constexpr std::size_t kItemsMax = 256;

  Storage() = default;
  Storage(const Storage&) = delete;
  Storage& operator=(const Storage&) = delete;
  virtual ~Storage() = default;

  // Reads and changes one key atomically. `fn` is called at most once, and must not call the
  // storage. A sync is needed only for `durable`, and for the first `unsynced` change after a boot
  // or sync_all().
  //   store_busy  another process is writing, or the volatile table was removed meanwhile
  //   store_full  the records are unchanged, unless only the volatile table lacked space
  //   store_gone  the records have been replaced or removed; see open_again()
  //   io          the change may have happened; after a failed sync, every call fails
  Result<void> transact(std::string_view key, const ChangeFunction& fn);
  // Runs up to kItemsMax changes in order, with one sync. After an error, any may have happened.
  Result<void> transact(std::span<const Item> items);
  // Calls `fn` for every key of the volatile table, and stores the `durable` of each result. Losing
  // that table then raises no generation. This does nothing if no change is unsynced.
  //   store_damaged  `fn` returned `unsynced`
  //   store_busy     other processes add changes faster than this can sync them
  Result<void> sync_all(const ChangeFunction& fn);

  // Only synced records are visible. While another process is between the two commits of a change,
  // the new `durable` comes with the old `soft`.
  Result<Cell> read(std::string_view key);
  // Returns the sorted keys of both tables.
  Result<std::vector<std::string>> keys() { return keys_after("", SIZE_MAX); }
  // Returns the first `most` of those keys after `after`. An empty `after` starts at the beginning.
  Result<std::vector<std::string>> keys_after(std::string_view after, std::size_t most);
  struct Named {
    std::string key;
    Cell cell;
  };
  // Returns the first `most` cells after `after` that have a record.
  Result<std::vector<Named>> cells_after(std::string_view after, std::size_t most);
  // Returns the key's additional volatile text, which older versions ignore. It may be empty.
  Result<std::string> aside(std::string_view key);

  // Metadata describes the storage as a whole.
  Result<std::optional<std::string>> meta(std::string_view name);
  // The first writer wins. Returns the stored text.
  Result<std::string> set_meta_once(std::string_view name, std::string_view text);
  // Sets `closed` in the cell of every new key. The first reason stays, and an empty one reopens.
  Result<void> close_to_new_keys(const std::string& why);

  // Seals both tables, and starts again with only the metadata `name`. Every object that has the
  // storage open then reports store_gone, including this one. `next` receives the present text of
  // `name`; if it returns nothing, then nothing changes and the result is false. Tables without
  // the metadata `used` are dropped instead, and the previously sealed ones remain.
  //   bad_config  the storage is closed to new keys
  using NextFact =
      std::function<Result<std::optional<std::string>>(const std::optional<std::string>& present)>;
  Result<bool> seal(std::string_view name, std::string_view used, const NextFact& next);
  struct Put {
    std::string key;
    std::string durable;
    std::string soft;  // An empty text leaves the volatile table unchanged.
  };
  // Overwrites many keys. It changes nothing once the metadata `until` is set.
  Result<void> put_all(std::span<const Put> puts, std::string_view until);

  [[nodiscard]] Result<TokenFloor> floor();
  // Raises the token floor durably and returns it. From then on, older versions refuse the store.
  //   bad_config  the storage is closed to new keys
  Result<TokenFloor> raise_floor(const TokenFloor& least);
  // Removes everything under those keys that `allows` approves, in one commit.
  using RemovalCheck = std::function<bool(std::size_t number, const Cell& cell)>;
  Result<void> remove(std::span<const std::string_view> keys, const RemovalCheck& allows);
  // Returns the wall-clock time at which each record was last written, if there is a record.
  Result<std::vector<std::optional<std::chrono::seconds>>> write_times(
      std::span<const std::string> keys);

  // The incarnation identifies the storage, and the boot ID identifies its volatile table.
  [[nodiscard]] virtual const std::string& incarnation() const = 0;
  [[nodiscard]] virtual std::string boot() const = 0;
  [[nodiscard]] virtual const std::filesystem::path& path() const = 0;
  // Returns true if a sync or a write has failed, so that only a new process can use the storage.
  [[nodiscard]] virtual bool has_failed() const = 0;
  // Opens the records that have followed after seal() or compact().
  //   store_gone  the storage was removed, or a different one has taken its place
  [[nodiscard]] virtual Result<std::shared_ptr<Storage>> open_again() const = 0;
  // Returns null if nothing is sealed.
  [[nodiscard]] virtual Result<std::unique_ptr<SealedStorage>> open_sealed() const = 0;
  [[nodiscard]] virtual std::unique_ptr<HoldSlots> open_history() const = 0;

  // A server's changes form a batch, in which transact() is the cheapest way to read a key.
  [[nodiscard]] virtual bool in_batch() const = 0;
  // Ends the batch if it is idle or another process is waiting. Returns true if it continues.
  virtual bool rest() = 0;
  // Replaces volatile texts without copying, and is fastest with sorted keys. `edit` returns the
  // new text, or an empty one for no change. It is called only for keys that are in both tables,
  // and only if the storage can form a batch. The errors are those of transact().
  using SoftEdit = std::function<std::string_view(std::size_t number, std::string_view durable,
                                                  std::string_view soft)>;
  virtual Result<void> edit_soft(std::span<const std::string_view> keys, const SoftEdit& edit) = 0;
  // Makes a synced test commit that changes no cell.
  virtual Result<void> try_commit() = 0;

  [[nodiscard]] virtual bool is_worth_compacting() = 0;
  // Replaces the records with a compact copy, and discards the volatile table. Afterwards this
  // object reports store_gone, as after seal().
  virtual Result<void> compact() = 0;
  virtual Result<void> remove_sealed() = 0;
  // Deletes replaced records that nobody reads. remove_sealed() does this too.
  virtual Result<void> remove_dropped() = 0;
  // Sets a time stamp that all processes share, without a commit. Creating the records sets it too.
  virtual void touch() = 0;
  [[nodiscard]] virtual bool was_touched_within(std::chrono::milliseconds span) const = 0;

  // These describe the machine that the storage is on.
  [[nodiscard]] virtual ServerFacts facts() const = 0;
  [[nodiscard]] virtual std::chrono::milliseconds wall_now() const = 0;
  [[nodiscard]] virtual std::chrono::nanoseconds steady_now() const = 0;

 protected:
  struct Tables {
    KeyTable& records;
    KeyTable& soft;
    std::string_view boot;
  };
  // A writer sets these to say which tables must be committed.
  struct Changed {
    bool durable = false;
    bool soft = false;
    std::size_t texts = 0;  // Neither table has received more texts than this.
  };
  struct Successor {
    std::string name;  // The new records contain only this entry of the storage's own.
    std::string text;
    bool seals = false;  // Otherwise the old tables are dropped.
  };
  using Reader = std::function<Result<void>(const Tables&)>;
  using Writer = std::function<Result<void>(const Tables&, Changed&)>;
  using CellWriter =
      std::function<Result<void>(const Tables&, Generation&, ParsedCells*, Changed&)>;
  using Replacer = std::function<Result<std::optional<Successor>>(KeyTable& records)>;

  // `reader` may be called more than once.
  virtual Result<void> read_with(const Reader& reader) = 0;
  // Excludes all other writers. Unless `writer` fails, commits the records and then the other
  // table.
  virtual Result<void> write_with(const Writer& writer) = 0;
  // Works like write_with(), but as part of a batch, so `writer` must not erase anything. Returns
  // false without calling `writer` if the storage cannot form a batch.
  virtual Result<bool> write_in_batch(const CellWriter& writer) = 0;
  // Excludes all other writers. Returns true if `replacer` has returned a successor.
  virtual Result<bool> replace_with(const Replacer& replacer) = 0;
  // Locks out versions that do not know the token floor. Only a writer calls this.
  virtual Result<void> mark_as_pruned() = 0;

 private:
  static Result<void> change(const Tables& tables, Generation& generation, ParsedCells* parsed,
                             const Item& item, Changed& changed);
  Result<bool> sync_some(const Tables& tables, const Generation& generation,
                         const ChangeFunction& fn, std::string& after) const;
  Result<std::string> put_meta(std::string_view name, std::string_view text, bool once);
};

}  // namespace dexlock
