// In a message, " | " starts a new line. Text from a user is escaped so that it cannot start one.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <utility>

namespace dexlock {

[[nodiscard]] inline std::string with_each_replaced(std::string text, std::string_view part,
                                                    std::string_view by) {
  for (auto at = text.find(part); at != std::string::npos; at = text.find(part, at + by.size())) {
    text.replace(at, part.size(), by);
  }
  return text;
}

// Prepares text that contains a user's note for use in a message.
[[nodiscard]] inline std::string unbroken(std::string text) {
  return with_each_replaced(std::move(text), "| ", "\\| ");
}

// Joins the lines of a message with `separator`, and restores the text that unbroken() escaped.
[[nodiscard]] inline std::string message_lines(std::string message, std::string_view separator) {
  return with_each_replaced(with_each_replaced(std::move(message), " | ", separator), "\\| ", "| ");
}

}  // namespace dexlock
