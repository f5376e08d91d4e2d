// The shell store as text: the program that serves a lock server on which nothing is installed, and
// the command that makes a remote /bin/sh take it over its standard input.
//
// Invariants:  The command is a constant: it works under any login shell (no !, no newline, no
//              backslash, nothing that csh or fish read otherwise) and fits a forced command of
//              authorized_keys.
//              It reads exactly the payload, so later input is left for the program.
// Threads:     any.     Never does: I/O.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace dexlock {

struct StoreStart {
  std::string root;    // the store's directory: absolute, or relative to the home directory; no
                       // newline, no NUL
  std::string unique;  // 24 lower-case hexadecimal digits, random, fresh for each connection
  bool native = true;  // let an installed dex-lock serve a store of its format, or a blank one
  bool unsynced =
      false;  // serve even where nothing can be synced; for tests and throw-away stores only
  std::string literal = {};               // the program's older_root
  std::vector<std::string> misread = {};  // as there; no newline, no NUL
  bool looks = false;                     // makes no store where there is none
  bool must_exist = false;                // See ServerLinkUse.
};

// The program, src/client/backends/ssh/shell/store.sh without comments and indentation; the build
// generates it.
std::string_view store_program();
// The payload has src/client/backends/ssh/shell/tools.sh in front of that program.
std::string_view tools_program();

// What the program is taught before it is asked for anything that concerns a whole group, as a
// request without its number. Few connections need it.
std::string group_lesson();
// That, src/client/backends/ssh/shell/group.sh, in lines.
std::string_view group_program();

// The same for src/client/backends/ssh/shell/prune.sh, which needs the group and create lessons.
std::string prune_lesson();
std::string_view prune_program();

// The same for create.sh, inspect.sh and tickets.sh, which need no other lesson.
std::string create_lesson();
std::string_view create_program();
std::string inspect_lesson();
std::string_view inspect_program();
std::string tickets_lesson();
std::string_view tickets_program();

// The program prints this line before its handshake if it needs locate.sh or systems.sh. The client
// must then send locate_reply(), and nothing else before it.
inline constexpr std::string_view kLocateRequest = "dex-lock-locate";
std::string locate_reply();
std::string_view locate_program();
std::string_view systems_program();

// What /bin/sh is to run there: reads one line with the size of the payload, then the payload, and
// evaluates it.
std::string_view bootstrap_script();

// The whole remote command, to be one argument of ssh.
std::string_view bootstrap_command();

// What is to be sent first on the command's standard input.
std::string store_payload(const StoreStart& start);

}  // namespace dexlock
