// A line of text that one call of an owner leaves for its later calls. Losing it is harmless.
//
// Released versions reject an owner's file that has more fields, so the notes are kept next to the
// common turn file. Each line is "TEXT owner OWNER of LOCK". If two owners write to one file at the
// same moment, one of the updates is lost.
//
// Threads: one at a time, during the owner's turn.
#pragma once

#include <string>
#include <utility>

#include "client/host/host_state.hpp"

namespace dexlock {

class OwnerNote {
 public:
  // `whose` ends with a newline.
  OwnerNote(StatePath file, const std::string& whose)
      : file_(std::move(file)), suffix_(' ' + whose) {}

  // Returns an empty string if there is no note.
  [[nodiscard]] std::string read() const;
  // An empty text removes the note. A long text is shortened.
  void write(std::string text) const;

 private:
  StatePath file_;
  std::string suffix_;
};

}  // namespace dexlock
