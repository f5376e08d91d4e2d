// The constant command and the payload behind it.
//
// Threads: any.     Never does: I/O.
#include "client/backends/ssh/shell/store_text.hpp"

#include <algorithm>

namespace dexlock {
namespace {

// Each dd takes what has arrived, never more than is missing: what follows the payload belongs to
// the program. (A program on the standard input of sh itself would not do: dash and busybox read
// ahead and would run requests as commands.) The dot keeps newlines at the end of a piece. env:
// some shells settle what a byte is at their start, before the program could choose the locale.
// echo: a profile may have printed a line without its end.
constexpr std::string_view kBefore = "exec env LC_ALL=C /bin/sh -c 'echo; ";
constexpr std::string_view kCommand =
    "exec env LC_ALL=C /bin/sh -c "
    "'echo; read -r n; p=; while test $n -gt 0; do d=$(dd bs=$n count=1 2>/dev/null; echo .); "
    "case $d in .) exit 1;; esac; d=${d%.}; p=$p$d; n=$((n-${#d})); done; eval \"$p\"'";
static_assert(kCommand.starts_with(kBefore));

// As one word of a POSIX shell, whatever bytes it holds.
std::string payload_word(std::string_view text) {
  std::string word = "'";
  for (const char c : text) {
    if (c == '\'') {
      word += R"('\'')";
    } else {
      word += c;
    }
  }
  return word + "'";
}

std::string lesson_of(std::string_view program) {
  std::string text = "P " + std::string(program);
  std::ranges::replace(text, '\n', ' ');
  return text;
}

}  // namespace

std::string_view bootstrap_script() {
  return kCommand.substr(kBefore.size(), kCommand.size() - kBefore.size() - 1);
}

std::string_view bootstrap_command() { return kCommand; }

std::string group_lesson() { return lesson_of(group_program()); }

std::string prune_lesson() { return lesson_of(prune_program()); }

std::string create_lesson() { return lesson_of(create_program()); }

std::string inspect_lesson() { return lesson_of(inspect_program()); }

std::string tickets_lesson() { return lesson_of(tickets_program()); }

std::string locate_reply() {
  std::string text = std::string(locate_program()) + std::string(systems_program());
  std::ranges::replace(text, '\n', ' ');
  return text + '\n';
}

std::string store_payload(const StoreStart& start) {
  std::string text =
      "root=" + payload_word(start.root) + "\nconnection=" + payload_word(start.unique);
  text += start.native ? "\nnative=1" : "\nnative=0";
  text += start.unsynced ? "\nunsynced=1" : "\nunsynced=0";
  text += start.looks ? "\nlooks=1" : start.must_exist ? "\nlooks=2" : "\nlooks=0";
  text += "\nkind=files";
  std::string misread;
  for (const std::string& directory : start.misread) {
    misread += directory + '\n';
  }
  text +=
      "\nolder_root=" + payload_word(start.literal) + "\nmisread=" + payload_word(misread) + '\n';
  text += tools_program();
  text += store_program();
  return std::to_string(text.size()) + "\n" + text;
}

}  // namespace dexlock
