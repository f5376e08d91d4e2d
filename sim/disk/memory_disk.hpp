// The directory of one store, in memory. A subclass provides the clock and decides when the disk
// fails.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <memory>

#include "protocol/paxos/acceptor.hpp"
#include "sim/disk/memory_table.hpp"
#include "store/storage.hpp"

namespace dexlock::sim {

struct SealedTables {
  MemoryTable records;
  MemoryTable soft;
};

struct DiskContents {
  std::string incarnation;  // This is empty if there is no store yet.
  std::string boot;
  MemoryTable records;
  MemoryTable soft;
  MemoryTable soft_on_disk;  // This is the volatile table at its latest write-back.
  bool is_soft_of_earlier_mount = false;
  std::shared_ptr<SealedTables> sealed;
  std::map<std::size_t, std::string> history;
  std::uint64_t replacements = 0;  // This counts how often the records were sealed or compacted.
  std::chrono::milliseconds touched{};
  bool is_pruned = false;
};

class MemoryDisk {
 public:
  MemoryDisk() = default;
  MemoryDisk(const MemoryDisk&) = delete;
  MemoryDisk& operator=(const MemoryDisk&) = delete;
  virtual ~MemoryDisk() = default;

  // Replaces the contents with an empty store.
  void create(std::string incarnation);
  // Opens the store, as one process would. The disk must outlive the result.
  [[nodiscard]] std::shared_ptr<Storage> open(bool forms_batches);
  // Makes every open storage fail, so that it cannot write while it is destroyed.
  void kill_processes() { ++kills_; }
  void lose_volatile_table();
  // Loses everything that was not synced.
  void reboot();
  // Writes the volatile table to the disk, as the kernel does from time to time.
  void write_back() { contents_.soft_on_disk = contents_.soft; }
  // The file system fails and is mounted again. The volatile table keeps its ID, but returns to its
  // latest write-back. The next process that opens the store replaces it.
  void remount();

  [[nodiscard]] const DiskContents& contents() const { return contents_; }
  // Open storages drop their caches after this call.
  DiskContents& edit();
  // This changes whenever the store's metadata may have changed.
  [[nodiscard]] std::uint64_t metadata_version() const { return metadata_version_; }
  // Returns nothing if the record is missing or damaged.
  [[nodiscard]] std::optional<Durable> record(std::string_view name) const;
  // An existing record keeps its generation.
  void put_record(const std::string& name, const Durable& durable);

  [[nodiscard]] virtual std::chrono::milliseconds wall_now() const = 0;
  [[nodiscard]] virtual std::chrono::nanoseconds steady_now() const = 0;
  [[nodiscard]] virtual ServerFacts facts() const = 0;

 protected:
  // Returns a different number on each call.
  [[nodiscard]] virtual std::uint64_t next_boot_number() = 0;
  // This is called before every durable commit. An error undoes the commit.
  [[nodiscard]] virtual Result<void> sync() = 0;
  [[nodiscard]] virtual bool is_fragmented() = 0;

 private:
  friend class MemoryStorage;

  DiskContents contents_;
  std::uint64_t version_ = 0;
  std::uint64_t metadata_version_ = 0;
  std::uint64_t kills_ = 0;
};

}  // namespace dexlock::sim
