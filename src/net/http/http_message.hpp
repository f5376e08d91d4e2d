// Formats an HTTP/1.1 request.
//
// Threads: pure function.
#pragma once

#include <map>
#include <string>

namespace dexlock {

using HttpHeaders = std::map<std::string, std::string>;

// The headers must include the host, and must not contain line breaks.
inline std::string http_message(const std::string& method, const std::string& target,
                                const HttpHeaders& headers, const std::string& body) {
  std::string text = method + ' ' + target + " HTTP/1.1\r\nUser-Agent: dex-lock\r\n";
  for (const auto& [name, value] : headers) {
    text.append(name).append(": ").append(value).append("\r\n");
  }
  if (method != "GET" || !body.empty()) {
    text += "Content-Length: " + std::to_string(body.size()) + "\r\n";
  }
  return text + "\r\n" + body;
}

}  // namespace dexlock
