// Reads JSON of any shape without exceptions. A missing value reads as null, or as an empty text.
//
// Threads: functions without state.
#pragma once

#include <initializer_list>
#include <nlohmann/json.hpp>
#include <string>

namespace dexlock {

using JsonPath = std::initializer_list<const char*>;

inline const nlohmann::json& json_at(const nlohmann::json& root, JsonPath path) {
  static const nlohmann::json kNull;
  const nlohmann::json* at = &root;
  for (const char* key : path) {
    const auto found = at->find(key);
    at = found == at->end() ? &kNull : &*found;
  }
  return *at;
}

inline std::string json_text_at(const nlohmann::json& root, JsonPath path) {
  const auto* text = json_at(root, path).get_ptr<const std::string*>();
  return text == nullptr ? std::string() : *text;
}

// Bytes that are not UTF-8 are replaced.
inline std::string json_text(const nlohmann::json& value) {
  return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace dexlock
