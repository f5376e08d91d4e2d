#include "client/ops/check_line.hpp"

#include <algorithm>

#include "lock/escape.hpp"
#include "lock/record.hpp"

namespace dexlock {

Result<void> check_line(std::string_view what, const std::string& text) {
  if (std::ranges::any_of(text, [](unsigned char c) { return c < ' ' || c == 127; })) {
    return fail(Errc::bad_argument, std::string(what) + " must be one line of text");
  }
  if (escape_text(text).size() > kNoteBytesMax) {
    return fail(Errc::bad_argument,
                std::string(what) + " is too long; the limit is " + std::to_string(kNoteBytesMax) +
                    " bytes, and each space or special character counts as three");
  }
  return {};
}

}  // namespace dexlock
