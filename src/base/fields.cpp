#include "base/fields.hpp"

namespace dexlock {

char* write_number(char* at, std::uint64_t number) {
  return std::to_chars(at, at + kDigitsMax, number).ptr;
}

char* write_number(char* at, std::int64_t number) {
  return std::to_chars(at, at + kDigitsMax, number).ptr;
}

}  // namespace dexlock
