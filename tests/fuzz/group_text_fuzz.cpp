// A group as a store notes it.
#include "fuzz/fuzz.hpp"
#include "protocol/wire/group_text.hpp"

void dexlock::fuzz::consume(std::string_view text) {
  if (const auto group = parse_group(text)) {
    INVARIANT(group_text(*group) == text);
  }
}
