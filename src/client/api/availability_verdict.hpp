// The verdict on the servers, for a message that also lists the error of each one.
//
// Threads: pure function.
#pragma once

#include <string>
#include <string_view>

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

}  // namespace dexlock
