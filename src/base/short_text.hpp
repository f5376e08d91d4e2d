// A text that has room for N bytes and takes no memory of its own: ids are copied all the time.
//
// Threads: plain values.
#pragma once

#include <algorithm>
#include <array>
#include <compare>
#include <concepts>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace dexlock {

template <std::size_t N>
class ShortText {
 public:
  constexpr ShortText() = default;
  // What has no room is no id: it reads as the empty text, which none is.
  template <std::convertible_to<std::string_view> Text>
  constexpr ShortText(const Text& text) {  // NOLINT(google-explicit-constructor): as a std::string
    const std::string_view bytes(text);
    if (bytes.size() <= N) {
      std::ranges::copy(bytes, bytes_.begin());
      size_ = static_cast<std::uint8_t>(bytes.size());
    }
  }

  constexpr operator std::string_view() const { return {bytes_.data(), size_}; }  // NOLINT
  operator std::string() const { return {bytes_.data(), size_}; }                 // NOLINT
  [[nodiscard]] constexpr bool empty() const { return size_ == 0; }
  [[nodiscard]] constexpr std::size_t size() const { return size_; }

  // Behind each text there are zeros, so that this is the order of the texts. Most ids differ in
  // their first byte, which saves a call.
  friend std::strong_ordering operator<=>(const ShortText& a, const ShortText& b) {
    const int first = a.first() - b.first();
    return (first != 0 ? first : std::memcmp(a.bytes_.data(), b.bytes_.data(), N)) <=> 0;
  }
  friend bool operator==(const ShortText& a, const ShortText& b) {
    return a.first() == b.first() && std::memcmp(a.bytes_.data(), b.bytes_.data(), N) == 0;
  }
  template <std::convertible_to<std::string_view> Text>
  requires(!std::same_as<Text, ShortText>) friend bool operator==(const ShortText& a,
                                                                  const Text& b) {
    return std::string_view(a) == std::string_view(b);
  }
  friend std::string operator+(std::string before, const ShortText& text) {
    return std::move(before += std::string_view(text));
  }
  friend std::string operator+(const ShortText& text, std::string_view behind) {
    return std::string(text).append(behind);
  }

 private:
  [[nodiscard]] int first() const { return static_cast<unsigned char>(bytes_[0]); }

  static_assert(N < 256);
  std::array<char, N> bytes_{};
  std::uint8_t size_ = 0;
};

}  // namespace dexlock
