// Explains to people why a lock is closed.
//
// Threads: a pure function.
#pragma once

#include <string>
#include <string_view>

#include "protocol/record/migration.hpp"

namespace dexlock {

// Adds the word "frozen" to a text such as LockStatus::closed, if it describes a freeze and not a
// migration. The JSON value `closed` keeps the plain text, because scripts read it.
[[nodiscard]] inline std::string explained_gate(const std::string& text) {
  constexpr std::string_view kWithNote = "on hold: ";
  const bool frozen = text == "on hold" || (text.starts_with(kWithNote) &&
                                            !is_note_of_migration(text.substr(kWithNote.size())));
  return frozen ? "frozen, " + text : text;
}

}  // namespace dexlock
