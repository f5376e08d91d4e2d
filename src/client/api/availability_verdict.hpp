// The verdict on the servers, and their errors.
//
// Threads: pure functions.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/inspection.hpp"

namespace dexlock {

// A server that refuses the login is reachable, but verdict() keeps that word for JSON.
[[nodiscard]] inline std::string availability_verdict(const ServersStatus& servers) {
  constexpr std::string_view kWord = "reachable";
  std::string text = servers.verdict();
  for (auto at = text.find(kWord); at != std::string::npos; at = text.find(kWord, at)) {
    text.replace(at, kWord.size(), "available");
  }
  return text;
}

// Returns the problems of the group, the errors of its servers and `read_errors`, each once.
[[nodiscard]] inline std::vector<std::string> server_troubles(
    const ServersStatus& servers, const std::vector<std::string>& read_errors) {
  std::vector<std::string> texts;
  const auto add = [&](const std::string& text) {
    if (!text.empty() && std::ranges::find(texts, text) == texts.end()) {
      texts.push_back(text);
    }
  };
  std::ranges::for_each(servers.problems, add);
  std::ranges::for_each(servers.servers, add, &ServerStatus::trouble);
  std::ranges::for_each(read_errors, add);
  return texts;
}

// Returns the same with " | " before each.
[[nodiscard]] inline std::string server_errors(const ServersStatus& servers,
                                               const std::vector<std::string>& read_errors = {}) {
  std::string text;
  for (const std::string& error : server_troubles(servers, read_errors)) {
    text += text.contains(error) ? "" : " | " + error;
  }
  return text;
}

}  // namespace dexlock
