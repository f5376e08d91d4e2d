// The bytes that a kind of text is made of. A table, since a processor cannot foresee whether a
// letter or a digit comes next in a random id, and each wrong guess costs more than a look-up.
//
// Threads: plain value.
#pragma once

#include <array>
#include <string_view>

namespace dexlock {

class ByteSet {
 public:
  constexpr explicit ByteSet(std::string_view bytes) { add(bytes); }
  constexpr ByteSet(const ByteSet& some, std::string_view more) : has_(some.has_) { add(more); }

  [[nodiscard]] constexpr bool has(char byte) const {
    return has_[static_cast<unsigned char>(byte)];
  }
  [[nodiscard]] constexpr bool has_all(std::string_view text) const {
    bool all = true;
    for (const char byte : text) {
      all &= has(byte);
    }
    return all;
  }

 private:
  constexpr void add(std::string_view bytes) {
    for (const char byte : bytes) {
      has_[static_cast<unsigned char>(byte)] = true;
    }
  }

  std::array<bool, 256> has_{};
};

inline constexpr ByteSet kIdAlphabet("abcdefghijklmnopqrstuvwxyz0123456789");
inline constexpr ByteSet kLettersAndDigits(kIdAlphabet, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");

}  // namespace dexlock
