#include "client/backends/ssh/rules/content_checksum.hpp"

#include <fmt/format.h>

#include <cstddef>

#include "base/checksum.hpp"

namespace dexlock {

std::string content_checksum(std::string_view name, std::string_view value) {
  return fmt::format("z{:016x}", checksum_of(name, value));
}

bool content_is_intact(std::string_view content_id, std::string_view name, std::string_view value) {
  constexpr std::size_t kSuffixBytes = 17;
  const bool has_checksum =
      content_id.size() > kSuffixBytes && content_id[content_id.size() - kSuffixBytes] == 'z';
  return !has_checksum || content_id.ends_with(content_checksum(name, value));
}

}  // namespace dexlock
