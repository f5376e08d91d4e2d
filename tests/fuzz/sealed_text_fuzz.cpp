// What a server had of many locks, as a line holds it.
#include "fuzz/fuzz.hpp"
#include "protocol/wire/sealed_text.hpp"

void dexlock::fuzz::consume(std::string_view text) {
  const auto records = parse_sealed(text);
  if (records && text.size() <= kSealedTextBytesMax) {
    INVARIANT(sealed_text(*records) == text);
  }
}
