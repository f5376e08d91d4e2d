// Keeps descriptors in reserve, so that a process can stop its work when it has no others left.
//
// Another thread may take a descriptor while it is on loan. The reserve therefore makes a failure
// unlikely, but callers must still handle one.
//
// Threads: any. Each thread has its own reserve, which it keeps until the process exits.
#pragma once

#include <cstddef>

namespace dexlock {

inline constexpr std::size_t kSpareDescriptorsMax = 16;

// Enlarges the reserve to `count` descriptors. Returns false and sets errno if there are too few.
[[nodiscard]] bool reserve_descriptors(std::size_t count);

// Replaces the descriptors that have not come back from a loan. Returns false if some are missing.
bool refill_spare_descriptors();

// Frees up to `count` descriptors of the reserve for as long as it exists. It preserves errno.
class DescriptorLoan {
 public:
  explicit DescriptorLoan(std::size_t count);
  ~DescriptorLoan();
  DescriptorLoan(const DescriptorLoan&) = delete;
  DescriptorLoan& operator=(const DescriptorLoan&) = delete;
};

}  // namespace dexlock
