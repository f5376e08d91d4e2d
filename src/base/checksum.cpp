#include "base/checksum.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace dexlock {

std::uint64_t checksum_of(std::string_view name, std::string_view text) {
  return XXH3_64bits_withSeed(text.data(), text.size(), XXH3_64bits(name.data(), name.size()));
}

}  // namespace dexlock
