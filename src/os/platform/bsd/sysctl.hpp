// Reads kernel values on macOS and FreeBSD.
//
// Threads: any.
#pragma once

#include <sys/types.h>
// FreeBSD needs the header above first.
#include <sys/sysctl.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <limits>
#include <optional>
#include <string>
#include <vector>

namespace dexlock {

// Returns the bytes of a value, or an empty string. The value may grow between the two calls.
// `buffer_max` is for values that the kernel refuses to copy into a larger buffer.
[[nodiscard]] inline std::string read_sysctl(
    std::vector<int> name, std::size_t buffer_max = std::numeric_limits<std::size_t>::max()) {
  const auto length = static_cast<unsigned>(name.size());
  for (std::size_t size = 0; ::sysctl(name.data(), length, nullptr, &size, nullptr, 0) == 0;) {
    std::string bytes(std::min(size + size / 4 + 4096, buffer_max), '\0');
    size = bytes.size();
    if (::sysctl(name.data(), length, bytes.data(), &size, nullptr, 0) == 0) {
      bytes.resize(size);
      return bytes;
    }
    if (errno != ENOMEM || bytes.size() == buffer_max) {
      break;
    }
  }
  return {};
}

[[nodiscard]] inline std::string read_sysctl(const char* name) {
  std::vector<int> numbers(CTL_MAXNAME);
  std::size_t length = numbers.size();
  if (::sysctlnametomib(name, numbers.data(), &length) != 0) {
    return {};
  }
  numbers.resize(length);
  return read_sysctl(numbers);
}

template <class T>
[[nodiscard]] std::optional<T> value_in(const std::string& bytes, std::size_t offset = 0) {
  if (offset + sizeof(T) > bytes.size()) {
    return std::nullopt;
  }
  T value{};
  std::memcpy(&value, bytes.data() + offset, sizeof value);
  return value;
}

}  // namespace dexlock
