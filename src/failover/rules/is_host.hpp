// People write a host's name with capitals or with its domain; a package's supervisor is known by
// the first label alone.
//
// Threads: a pure function.
#pragma once

#include <algorithm>
#include <cctype>
#include <string_view>

namespace dexlock {

// Whether `named`, as people write it, is `host`: without case, with or without the domain.
[[nodiscard]] inline bool is_host(std::string_view named, std::string_view host) {
  if (named.contains('.') != host.contains('.')) {
    named = named.substr(0, named.find('.'));
    host = host.substr(0, host.find('.'));
  }
  return std::ranges::equal(named, host, [](unsigned char one, unsigned char other) {
    return std::tolower(one) == std::tolower(other);
  });
}

}  // namespace dexlock
