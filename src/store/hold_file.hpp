// Who had the locks of one store, for people: a small file beside the records, in slots of fixed
// size. A lock's name leads to its slot, where the newest holds stand first and push out the
// oldest. What changes often is kept together for up to a second, so that a busy server reads and
// writes a slot once for many grants and ends; and it never syncs.
//
//   slot = line*, then a zero byte       line = NAME HOLD CHECKSUM newline
//
// An outcome has a line of its own under the name `NAME#`, which versions 0.1 and 0.2 preserve.
//
// Invariants:  the file never grows beyond kHoldFileBytes, whatever the number of locks;
//              what cannot be kept is lost without a word: nothing is ever decided by it.
//              Several processes may write at once; then one of two entries may be lost, and a
//              line that is torn is passed over by its checksum.
// Threads:     one at a time.      Never does: wait for anybody, sync.
#pragma once

#include <chrono>
#include <cstddef>
#include <filesystem>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/wire/past_hold.hpp"
#include "store/hold_slots.hpp"

namespace dexlock {

inline constexpr std::size_t kHoldSlots = 256;
inline constexpr std::size_t kHoldFileBytes = kHoldSlotBytes * kHoldSlots;

class HoldFile {
 public:
  // Is made when there is something to keep.
  explicit HoldFile(std::filesystem::path path) : slots_(hold_slots_in_file(std::move(path))) {}
  explicit HoldFile(std::unique_ptr<HoldSlots> slots) : slots_(std::move(slots)) {}
  HoldFile(HoldFile&&) = default;
  HoldFile& operator=(HoldFile&&) = default;
  ~HoldFile() { flush(); }

  // What a value has changed for the holders of `lock`. `now`: of the wall clock.
  void note(const std::string& lock, const Record& before, const Record& after,
            std::chrono::milliseconds now);

  // The one that changed last first, at most kPastHoldsMax.
  [[nodiscard]] std::vector<PastHold> holds_of(std::string_view lock);

  // Writes what has been noted. flush_if_due() does so at most once per second.
  void flush();
  void flush_if_due(std::chrono::milliseconds now);

 private:
  struct Noted {
    std::string lock;
    PastHold hold;  // It has no `from` if it was granted before the last flush.
  };

  void write(std::size_t slot, std::span<Noted> noted) const;

  std::unique_ptr<HoldSlots> slots_;
  std::map<std::size_t, std::vector<Noted>> noted_;  // Each slot has its latest change last.
  std::size_t count_ = 0;
  std::chrono::milliseconds flushed_at_{};
};

}  // namespace dexlock
