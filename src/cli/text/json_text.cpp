#include "cli/text/json_text.hpp"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "cli/text/shown_text.hpp"

namespace dexlock {

// A text with control characters is written in ASCII, because a terminal would obey some of the
// others, and some readers of JSON lines treat the Unicode separators as line breaks.
std::string json_string(std::string_view text) {
  const bool ensure_ascii = shown_text(text, true) != text;
  return nlohmann::json(text).dump(-1, ' ', ensure_ascii, nlohmann::json::error_handler_t::replace);
}

std::string json_array(const std::vector<std::string>& items) {
  std::string out;
  for (const std::string& item : items) {
    out += (out.empty() ? "" : ",") + item;
  }
  return '[' + out + ']';
}

std::string json_strings(const std::vector<std::string>& texts) {
  std::vector<std::string> items;
  items.reserve(texts.size());
  for (const std::string& text : texts) {
    items.push_back(json_string(text));
  }
  return json_array(items);
}

JsonObject& JsonObject::add_json(std::string_view key, std::string_view json) {
  members_ += fmt::format("{}{}:{}", members_.empty() ? "" : ",", json_string(key), json);
  return *this;
}

}  // namespace dexlock
