// What somebody meant who has mistyped a word.
//
// Threads: pure function.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace dexlock {

// "; did you mean `WORD`?" with the one of `words` that is nearest: at most a third of its letters
// are wrong, missing, too many or two of them swapped. Nothing if none is.
[[nodiscard]] std::string did_you_mean(std::string_view word, std::span<const std::string> words);

// Appends a pointer to `help`. After a question, the pointer starts a new sentence.
[[nodiscard]] inline std::string with_help_pointer(const std::string& text,
                                                   const std::string& help) {
  return text + (text.ends_with('?') ? " See " : "; see ") + help;
}

}  // namespace dexlock
