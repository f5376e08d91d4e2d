// The place where a HoldFile keeps its slots. Nothing here is synced, and errors are ignored.
//
// Threads: one at a time.
#pragma once

#include <cstddef>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>

namespace dexlock {

inline constexpr std::size_t kHoldSlotBytes = 8192;

class HoldSlots {
 public:
  virtual ~HoldSlots() = default;

  // This must return true before each series of reads and writes.
  [[nodiscard]] virtual bool open(bool creates) = 0;
  [[nodiscard]] virtual std::string read(std::size_t slot) const = 0;
  virtual void write(std::size_t slot, std::string_view text) = 0;
};

[[nodiscard]] std::unique_ptr<HoldSlots> hold_slots_in_file(std::filesystem::path path);

}  // namespace dexlock
