// Reads the parts of a text in order and in one pass. After a missing or invalid part, the results
// mean nothing and the reader is false, so a parser has to check only once, at its end.
//
// Threads: one. The text must outlive the reader.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/fields.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock {

class PartReader {
 public:
  PartReader(std::string_view text, char separator) : rest_(text), separator_(separator) {}

  explicit operator bool() const { return is_valid_; }
  [[nodiscard]] bool has_more() const { return has_more_ && is_valid_; }
  // Returns true if all parts have been read, and were valid.
  [[nodiscard]] bool is_done() const { return !has_more_ && is_valid_; }
  void require(bool condition) { is_valid_ &= condition; }

  // Removes `prefix` from the next part, if that begins with it.
  bool skip(std::string_view prefix) {
    const bool found = rest_.starts_with(prefix);
    rest_.remove_prefix(found ? prefix.size() : 0);
    return found;
  }

  std::string_view text() {
    const std::string_view part = rest_.substr(0, rest_.find(separator_));
    rest_.remove_prefix(part.size());
    end_part();
    return part;
  }

  std::uint64_t number(std::uint64_t max = INT64_MAX) {
    const std::uint64_t value = checked(take_number(rest_, max));
    end_part();
    return value;
  }

  std::uint32_t small(std::uint64_t max = kSmallNumberMax) {
    return static_cast<std::uint32_t>(number(max));
  }

  std::chrono::milliseconds ms() { return std::chrono::milliseconds(small()); }
  Terms terms() { return {ms(), ms(), ms(), small(kDriftPpmMax)}; }

  std::string_view id() {
    const std::string_view part = text();
    require(is_id_text(part));
    return part;
  }

  std::string free_text(std::size_t bytes_max) {
    return checked(parse_free_text(text(), bytes_max));
  }

  // `parse` converts a text to a std::optional.
  auto next(const auto& parse) { return checked(parse(text())); }

 private:
  template <class T>
  T checked(std::optional<T>&& value) {
    require(value.has_value());
    return value ? std::move(*value) : T();
  }

  void end_part() {
    require(has_more_ && (rest_.empty() || rest_.front() == separator_));
    has_more_ = !rest_.empty();
    rest_.remove_prefix(has_more_ ? 1 : 0);
  }

  std::string_view rest_;
  char separator_;
  bool has_more_ = true;
  bool is_valid_ = true;
};

}  // namespace dexlock
