// Decides which files are among the newest N of their kind, for a caller that visits the files a
// few at a time, in any order and in repeated passes. It counts files by age instead of listing
// them, so its size is fixed. Ages that differ by less than a quarter may count as equal.
//
// Threads: plain values. The object is saved as raw bytes, and any bytes are a valid object.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <numeric>

namespace dexlock {

class FileQuota {
 public:
  // These are the ages that a file had at the start of this pass and of the previous pass. An age
  // is negative if the file was written later.
  struct Ages {
    std::chrono::milliseconds in_this_pass{};
    std::chrono::milliseconds in_previous_pass{};
  };

  // Returns false if at least `limit` other files are as new as this one or newer.
  [[nodiscard]] bool keeps(Ages ages, std::uint32_t limit) {
    const std::size_t band = band_of(ages.in_this_pass);
    if ((cutoff_ != 0 && band_of(ages.in_previous_pass) >= cutoff_) ||
        (band != 0 && kept_up_to(band) >= limit)) {
      return false;
    }
    ++kept_[band];
    return true;
  }

  void finish_pass(std::uint32_t limit) {
    std::uint32_t band = 0;
    while (band < kBands && kept_up_to(band) < limit) {
      ++band;
    }
    cutoff_ = band < kBands ? band + 1 : 0;
    kept_ = {};
  }

 private:
  static constexpr std::size_t kBands = 136;  // The last band starts at about one year.

  // Each doubling of the age has four bands. Band 0 has the files that are newer than the pass.
  static std::size_t band_of(std::chrono::milliseconds age) {
    const auto count = static_cast<std::uint64_t>(std::max<std::int64_t>(age.count(), 0));
    const auto shift = static_cast<std::uint64_t>(std::bit_width(count >> 3U));
    return std::min<std::size_t>(4 * shift + (count >> shift), kBands - 1);
  }

  [[nodiscard]] std::uint64_t kept_up_to(std::size_t band) const {
    return std::accumulate(kept_.data(), kept_.data() + band + 1, std::uint64_t{0});
  }

  std::array<std::uint32_t, kBands> kept_{};
  std::uint32_t cutoff_ = 0;  // The previous pass found enough files below this band. 0 means none.
};

}  // namespace dexlock
