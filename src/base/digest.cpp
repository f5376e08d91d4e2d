#include "base/digest.hpp"

#include <sha256.h>

#include <array>
#include <cstdint>

namespace dexlock {

std::string sha256_hex(std::string_view bytes) {
  std::array<char, 2 * SHA256_DIGEST_LENGTH + 1> text{};
  return SHA256_Data(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size(),
                     text.data());
}

}  // namespace dexlock
