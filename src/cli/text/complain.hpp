// What a command says: its result to a stream, what is wrong as a line on stderr.
//
// Threads: any, but for name_program(), which comes first.
#pragma once

#include <cstdio>
#include <string>

namespace dexlock {

struct Remarks;

// The name that lines on stderr begin with, for as long as the process lives; else "dex-lock".
void name_program(const std::string& name);

// Prints `text` and returns the status of that: a full disk or a closed pipe is an error.
[[nodiscard]] int print(const std::string& text, std::FILE* to = stdout);

// One line with its newline, with the program's name in front and nothing in it that a terminal
// would obey. Each " | " in the text starts an indented line, such as one for each server.
[[nodiscard]] std::string complaint(const std::string& text);
// The same to stderr.
void complain(const std::string& text);
// Of each once; of notes if `verbose`, and of none that is `said` already.
void complain_of(const Remarks& remarks, bool verbose, const std::string& said = "");

// Why `program` did not start.
[[nodiscard]] std::string cannot_run(const std::string& program, int error);

// The same, unless whoever reads it has stopped reading: for those who must not be kept waiting.
void complain_at_once(const std::string& text);
// It has not.
[[nodiscard]] bool stderr_takes_more();

}  // namespace dexlock
