#include "client/ops/stored_value.hpp"

#include <algorithm>

#include "base/escape.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

std::optional<StoredValue> stored_value(const Record& record) {
  if (record.data_token.value == 0) {
    return std::nullopt;
  }
  return StoredValue{.text = record.data,
                     .token = record.data_token.value,
                     .by_holder = record.find(record.data_token) != nullptr};
}

Result<void> check_value(const std::string& text) {
  if (escape_text(text).size() > kDataBytesMax) {
    return fail(Errc::bad_argument,
                "the value is too long; the limit is " + std::to_string(kDataBytesMax) +
                    " bytes, and each byte outside A-Z a-z 0-9 . _ @ / + - counts as three");
  }
  return {};
}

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

Result<void> check_reservation_key(const std::string& key) {
  return key.empty() ? fail(Errc::bad_argument, "the reservation key must not be empty")
                     : check_optional_key(key);
}

Result<void> check_optional_key(const std::string& key) {
  if (std::ranges::any_of(key, [](unsigned char c) { return c < ' ' || c == 127; }) ||
      key.starts_with(' ') || key.ends_with(' ') || key.starts_with("\xEF\xBB\xBF")) {
    return fail(
        Errc::bad_argument,
        "the reservation key has a control character such as a carriage return, a byte order "
        "mark, or a space at either end; remove that from the key or from DEXLOCK_AS");
  }
  if (escaped_size(key) > kReservationKeyBytesMax) {
    return fail(Errc::bad_argument,
                "the reservation key is too long; the limit is " +
                    std::to_string(kReservationKeyBytesMax) +
                    " bytes, and each byte outside A-Z a-z 0-9 . _ @ / + - counts as three");
  }
  return {};
}

}  // namespace dexlock
