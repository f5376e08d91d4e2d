// Blocking HTTP for the baselines of Kubernetes and S3.
//
// Threads: a connection belongs to one thread.
#pragma once

#include <openssl/bio.h>

#include <array>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <string_view>

namespace dexlock::bench {

inline std::string required_variable(const char* name) {
  const char* value = std::getenv(name);
  if (value == nullptr) {
    throw std::runtime_error(std::string(name) + " is not set");
  }
  return value;
}

// Returns the text between `before` and the next `end`, or nothing if `before` does not occur.
inline std::string text_after(std::string_view text, std::string_view before, char end) {
  const std::size_t at = text.find(before);
  text = at == std::string_view::npos ? "" : text.substr(at + before.size());
  return std::string(text.substr(0, text.find(end)));
}

// Both servers send a short response with its length, and not in chunks.
inline std::string exchange_http(BIO* connection, const std::string& request) {
  if (BIO_write(connection, request.data(), static_cast<int>(request.size())) <= 0) {
    throw std::runtime_error("the server cannot be reached");
  }
  std::string response;
  std::array<char, 4096> part{};
  for (std::size_t size = std::string::npos; response.size() < size;) {
    const int count = BIO_read(connection, part.data(), part.size());
    if (count <= 0) {
      throw std::runtime_error("the server closed the connection");
    }
    response.append(part.data(), static_cast<std::size_t>(count));
    if (const std::size_t end = response.find("\r\n\r\n"); end != std::string::npos) {
      size = end + 4 + std::stoul(text_after(response, "Content-Length: ", '\r'));
    }
  }
  return response;
}

}  // namespace dexlock::bench
