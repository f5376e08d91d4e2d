// Splits a stream of bytes into lines of limited length.
//
// Threads: one at a time.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace dexlock {

class LineBuffer {
 public:
  explicit LineBuffer(std::size_t line_max) : line_max_(line_max) {}

  // Append new bytes to the result. The call invalidates the lines that were taken.
  std::string& input() { return bytes_.erase(0, std::exchange(taken_, 0)); }

  // Returns the next line without its newline, unless it is incomplete or too long.
  std::optional<std::string_view> take_line() {
    const std::string_view rest = std::string_view(bytes_).substr(taken_);
    const std::size_t size = rest.find('\n');
    is_too_long_ = std::min(size, rest.size()) > line_max_;
    if (size == std::string_view::npos || is_too_long_) {
      return std::nullopt;
    }
    taken_ += size + 1;
    return rest.substr(0, size);
  }

  // Returns true if the last call of take_line() met a line that is too long.
  [[nodiscard]] bool is_too_long() const { return is_too_long_; }
  [[nodiscard]] bool is_empty() const { return taken_ == bytes_.size(); }

 private:
  std::size_t line_max_;
  std::string bytes_;
  std::size_t taken_ = 0;
  bool is_too_long_ = false;
};

}  // namespace dexlock
