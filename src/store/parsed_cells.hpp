// A cache of the parsed form of recently changed cells.
//
// Threads: one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace dexlock {

class ParsedCells {
 public:
  // While these are the last commits there are, by whatever process, nothing else has changed.
  struct Origin {
    std::string table;
    std::size_t records = 0;
    std::size_t soft = 0;
    friend bool operator==(const Origin&, const Origin&) = default;
  };

  ParsedCells() = default;
  // `slots` must be a power of two.
  explicit ParsedCells(std::size_t slots) : capacity_(slots) {}

  [[nodiscard]] std::shared_ptr<void> find(std::string_view key) const;
  void keep(std::string_view key, std::shared_ptr<void> parsed);  // or forget it, if it is null
  // Notes that a text of `key` is put. False if that is known to have happened in this batch.
  [[nodiscard]] bool is_first_put(std::string_view key);
  void begin_batch() { ++batch_; }

  Origin origin;

 private:
  struct Slot {
    std::string key;
    std::shared_ptr<void> parsed;
    std::uint64_t put_in = 0;  // the number of a batch
  };

  [[nodiscard]] std::size_t place_of(std::string_view key) const;

  std::size_t capacity_ = 8192;  // The cache takes about 10 MB if all slots are in use.
  std::uint64_t batch_ = 1;
  std::vector<bool> filled_;  // by slot: few bytes to look at for many keys that are not here
  std::vector<Slot> slots_;   // each for the latest of the keys that lead there
};

}  // namespace dexlock
