#include "sim/disk/memory_storage.hpp"

#include <algorithm>
#include <utility>

#include "base/try.hpp"
#include "store/cell_access.hpp"

namespace dexlock::sim {
namespace {

// Like an open file, this can still be read after the sealed tables have been removed.
class SealedInMemory final : public SealedStorage {
 public:
  explicit SealedInMemory(std::shared_ptr<SealedTables> tables) : tables_(std::move(tables)) {}

  Result<std::optional<std::string>> meta(std::string_view name) override {
    return tables_->records.get_own(meta_name(name));
  }

  Result<void> walk_after(std::string_view after, const Each& each) override {
    return tables_->records.walk_after(after, [&](std::string_view key, std::string_view text) {
      return each(key, text, tables_->soft.get(key).value());
    });
  }

 private:
  std::shared_ptr<SealedTables> tables_;
};

class HoldSlotsInMemory final : public HoldSlots {
 public:
  HoldSlotsInMemory(DiskContents& contents, std::function<bool()> is_alive)
      : contents_(contents), is_alive_(std::move(is_alive)) {}

  bool open(bool creates) override {
    return is_alive_() && (creates || !contents_.history.empty());
  }
  std::string read(std::size_t slot) const override { return contents_.history[slot]; }
  void write(std::size_t slot, std::string_view text) override {
    contents_.history[slot].replace(0, text.size(), text);
  }

 private:
  DiskContents& contents_;
  std::function<bool()> is_alive_;
};

}  // namespace

MemoryStorage::MemoryStorage(MemoryDisk& disk, bool forms_batches)
    : disk_(disk),
      contents_(disk.contents_),
      forms_batches_(forms_batches),
      incarnation_(contents_.incarnation),
      replacements_(contents_.replacements),
      kills_(disk.kills_) {}

const std::filesystem::path& MemoryStorage::path() const {
  static const std::filesystem::path kPath = "/store";
  return kPath;
}

Result<void> MemoryStorage::check_usable() const {
  if (has_failed()) {
    return fail(Errc::io, "an earlier sync or write failed");
  }
  if (incarnation_.empty() || incarnation_ != contents_.incarnation ||
      replacements_ != contents_.replacements) {
    return fail(Errc::store_gone, "the store was removed or replaced");
  }
  return {};
}

Result<void> MemoryStorage::begin_writing() {
  in_batch_ = false;
  return check_usable();
}

Result<std::shared_ptr<Storage>> MemoryStorage::open_again() const {
  if (has_failed() || incarnation_ != contents_.incarnation ||
      replacements_ == contents_.replacements) {
    return fail(Errc::store_gone, "no other records have followed these");
  }
  return disk_.open(forms_batches_);
}

Result<std::unique_ptr<SealedStorage>> MemoryStorage::open_sealed() const {
  return contents_.sealed ? std::make_unique<SealedInMemory>(contents_.sealed) : nullptr;
}

std::unique_ptr<HoldSlots> MemoryStorage::open_history() const {
  return std::make_unique<HoldSlotsInMemory>(
      contents_, [&disk = disk_, kills = kills_] { return kills == disk.kills_; });
}

Result<void> MemoryStorage::read_with(const Reader& reader) {
  TRY(check_usable());
  return reader(tables());
}

Result<void> MemoryStorage::sync() {
  auto synced = disk_.sync();
  has_failed_ = !synced && synced.error().code == Errc::io;
  return synced;
}

Result<void> MemoryStorage::write_with(const Writer& writer) {
  TRY(begin_writing());
  MemoryTable& records = contents_.records;
  records.begin(std::chrono::floor<std::chrono::seconds>(wall_now()));
  Changed changed;
  auto done = writer(tables(), changed);
  if (!done || changed.durable || changed.soft) {
    ++disk_.version_;
  }
  if (done && changed.durable) {
    done = sync();
  }
  if (std::ranges::any_of(records.uncommitted(), &MemoryTable::Edit::is_own)) {
    ++disk_.metadata_version_;
  }
  if (done && changed.durable) {
    records.commit();
  }
  if (done && changed.soft) {
    contents_.soft.commit();
  }
  records.roll_back();
  contents_.soft.roll_back();
  return done;
}

Result<bool> MemoryStorage::write_in_batch(const CellWriter& writer) {
  if (!forms_batches_) {
    return false;
  }
  if (cached_version_ != disk_.version_) {
    constexpr std::size_t kFewSlots = 8;  // Runs with several locks then have collisions.
    parsed_ = ParsedCells(kFewSlots);
    TRY_ASSIGN(generation_, generation_of(contents_.records, contents_.boot));
  }
  std::uint64_t next_version = disk_.version_;
  TRY(write_with([&](const Tables& both, Changed& changed) {
    auto done = writer(both, generation_, &parsed_, changed);
    next_version += changed.durable || changed.soft ? 1 : 0;
    return done;
  }));
  cached_version_ = next_version;
  in_batch_ = true;
  return true;
}

Result<void> MemoryStorage::edit_soft(std::span<const std::string_view> keys,
                                      const SoftEdit& edit) {
  const auto edit_all = [&](const Tables& both, Generation&, ParsedCells* parsed,
                            Changed& changed) -> Result<void> {
    for (std::size_t number = 0; number < keys.size(); ++number) {
      TRY_ASSIGN(const auto durable, both.records.get(keys[number]));
      TRY_ASSIGN(const auto soft, both.soft.get(keys[number]));
      const bool has_both = durable && soft && !durable->empty() && !soft->empty();
      const std::string_view next = has_both ? edit(number, *durable, *soft) : "";
      if (!next.empty()) {
        parsed->keep(keys[number], nullptr);
        changed.soft = true;
        TRY(both.soft.put(keys[number], next));
      }
    }
    return {};
  };
  TRY(write_in_batch(edit_all));
  return {};
}

Result<void> MemoryStorage::try_commit() {
  TRY(begin_writing());
  return sync();
}

void MemoryStorage::start_new_records() {
  ++contents_.replacements;
  disk_.lose_volatile_table();
  touch();
}

Result<bool> MemoryStorage::replace_with(const Replacer& replacer) {
  TRY(begin_writing());
  TRY_ASSIGN(const auto successor, replacer(contents_.records));
  if (!successor) {
    return false;
  }
  TRY(sync());
  SealedTables old{std::exchange(contents_.records, {}), std::exchange(contents_.soft, {})};
  if (successor->seals) {
    contents_.sealed = std::make_shared<SealedTables>(std::move(old));
  }
  contents_.records.own[successor->name].text = successor->text;
  start_new_records();
  return true;
}

Result<void> MemoryStorage::compact() {
  TRY(try_commit());
  start_new_records();
  return {};
}

Result<void> MemoryStorage::remove_sealed() {
  TRY(try_commit());
  disk_.edit().sealed.reset();
  return {};
}

Result<void> MemoryStorage::mark_as_pruned() {
  contents_.is_pruned = true;
  return {};
}

}  // namespace dexlock::sim
