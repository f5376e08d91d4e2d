#include "cli/text/json_text.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "cli/text/shown_text.hpp"

namespace dexlock {
namespace {

// A text with control characters is written in ASCII, because a terminal would obey some of the
// others, and some readers of JSON lines treat the Unicode separators as line breaks.
void append_json_string(std::string& out, std::string_view text) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (std::ranges::all_of(text, is_plain)) {
    out.append(1, '"').append(text).push_back('"');
    return;
  }
  const bool ensure_ascii = shown_text(text, true) != text;
  out += nlohmann::json(text).dump(-1, ' ', ensure_ascii, nlohmann::json::error_handler_t::replace);
}

}  // namespace

std::string json_string(std::string_view text) {
  std::string out;
  append_json_string(out, text);
  return out;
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
  append_json_string(members_.append(members_.empty() ? "" : ","), key);
  members_.append(1, ':').append(json);
  return *this;
}

}  // namespace dexlock
