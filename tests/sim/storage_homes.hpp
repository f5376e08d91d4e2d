// The two places where a Storage can live, with the same controls for both.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>

#include "os/wall_time.hpp"
#include "sim/disk/memory_disk.hpp"
#include "store/embedded_store.hpp"
#include "unit/scratch_directory.hpp"

namespace dexlock::sim {

class StorageHome {
 public:
  virtual ~StorageHome() = default;

  [[nodiscard]] virtual std::shared_ptr<Storage> open(bool forms_batches) = 0;
  // Loses all volatile tables. No storage may be open.
  virtual void reboot() = 0;
  // Puts an empty store with another ID in the place of this one.
  virtual void wipe() = 0;
  virtual void shift_time_stamp(std::chrono::hours by) = 0;
};

class LmdbHome final : public StorageHome {
 public:
  std::shared_ptr<Storage> open(bool forms_batches) override {
    return EmbeddedStore::open({.path = path_, .keeps_lock = forms_batches}).value();
  }
  void reboot() override {
    for (const auto& folder : {path_, path_ / "sealed"}) {
      std::error_code missing;
      for (const auto& entry : std::filesystem::directory_iterator(folder, missing)) {
        if (entry.path().stem() == "soft") {
          std::filesystem::remove_all(entry.path());
        }
      }
    }
  }
  void wipe() override {
    std::filesystem::remove_all(path_);
    open(/*forms_batches=*/false);
  }
  void shift_time_stamp(std::chrono::hours by) override {
    const auto records = path_ / "records";
    std::filesystem::last_write_time(records, std::filesystem::last_write_time(records) + by);
  }

 private:
  ScratchDirectory scratch_;
  std::filesystem::path path_ = scratch_.path() / "store";
};

class MemoryHome final : public StorageHome, public MemoryDisk {
 public:
  MemoryHome() { create(std::string(24, 'a')); }

  std::shared_ptr<Storage> open(bool forms_batches) override {
    return MemoryDisk::open(forms_batches);
  }
  void reboot() override { MemoryDisk::reboot(); }
  void wipe() override { create(std::string(24, 'b')); }
  void shift_time_stamp(std::chrono::hours by) override { edit().touched += by; }

 private:
  std::chrono::milliseconds wall_now() const override { return wall_time(); }
  std::chrono::nanoseconds steady_now() const override { return {}; }
  ServerFacts facts() const override { return {}; }
  std::uint64_t next_boot_number() override { return ++boots_; }
  Result<void> sync() override { return {}; }
  bool is_fragmented() override { return false; }

  std::uint64_t boots_ = 0;
};

}  // namespace dexlock::sim
