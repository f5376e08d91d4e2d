// The storage in memory, which is one process's view of a MemoryDisk.
//
// Threads: none.
#pragma once

#include "sim/disk/memory_disk.hpp"
#include "store/storage.hpp"

namespace dexlock::sim {

class MemoryStorage final : public Storage {
 public:
  MemoryStorage(MemoryDisk& disk, bool forms_batches);

  const std::string& incarnation() const override { return incarnation_; }
  std::string boot() const override { return contents_.boot; }
  const std::filesystem::path& path() const override;
  bool has_failed() const override { return has_failed_ || kills_ != disk_.kills_; }
  Result<std::shared_ptr<Storage>> open_again() const override;
  Result<std::unique_ptr<SealedStorage>> open_sealed() const override;
  std::unique_ptr<HoldSlots> open_history() const override;
  bool in_batch() const override { return in_batch_; }
  bool rest() override { return in_batch_ = false; }
  Result<void> edit_soft(std::span<const std::string_view> keys, const SoftEdit& edit) override;
  Result<void> try_commit() override;
  bool is_worth_compacting() override {
    return begin_writing() && contents_.is_pruned && disk_.is_fragmented();
  }
  Result<void> compact() override;
  Result<void> remove_sealed() override;
  Result<void> remove_dropped() override { return begin_writing(); }
  void touch() override { contents_.touched = wall_now(); }
  bool was_touched_within(std::chrono::milliseconds span) const override {
    return std::chrono::abs(wall_now() - contents_.touched) < span;
  }
  ServerFacts facts() const override { return disk_.facts(); }
  std::chrono::milliseconds wall_now() const override { return disk_.wall_now(); }
  std::chrono::nanoseconds steady_now() const override { return disk_.steady_now(); }

 private:
  Result<void> read_with(const Reader& reader) override;
  Result<void> write_with(const Writer& writer) override;
  Result<bool> write_in_batch(const CellWriter& writer) override;
  Result<bool> replace_with(const Replacer& replacer) override;
  Result<void> mark_as_pruned() override;

  [[nodiscard]] Result<void> check_usable() const;
  // Ends the batch, as taking the write lock does on LMDB.
  [[nodiscard]] Result<void> begin_writing();
  [[nodiscard]] Result<void> sync();
  void start_new_records();
  [[nodiscard]] Tables tables() { return {contents_.records, contents_.soft, contents_.boot}; }

  MemoryDisk& disk_;
  DiskContents& contents_;
  bool forms_batches_;
  // These three have the values from when the storage was opened.
  std::string incarnation_;
  std::uint64_t replacements_;
  std::uint64_t kills_;
  bool has_failed_ = false;
  bool in_batch_ = false;
  // The two caches are valid while the disk has this version.
  std::optional<std::uint64_t> cached_version_;
  Generation generation_;
  ParsedCells parsed_;
};

}  // namespace dexlock::sim
