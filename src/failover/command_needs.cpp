#include "failover/command_needs.hpp"

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <span>
#include <utility>

namespace dexlock {
namespace {

struct CommandWord {
  std::string text;  // Its quotes have been removed.
  bool is_literal = true;
};

bool is_word_among(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

bool is_shell_assignment(std::string_view word) {
  return word.find('=') < word.find_first_of("/ ");
}

class CommandScanner {
 public:
  explicit CommandScanner(std::string_view command) : rest_(command) {}

  CommandNeeds scan() && {
    std::vector<CommandWord> words;
    for (skip(" \t"); !rest_.empty() && !rest_.starts_with('#'); skip(" \t")) {
      if (rest_.starts_with('(') && !words.empty() && !is_keyword(words.back().text)) {
        words.clear();  // This defines a function.
        give_up();
      } else if (rest_.find_first_of(";&|()") == 0) {
        rest_.remove_prefix(1);
        add_command(std::exchange(words, {}));
      } else if (const auto sign = rest_.find_first_of("<>");
                 sign != std::string_view::npos && sign == rest_.find_first_not_of("0123456789")) {
        rest_.remove_prefix(sign);
        read_redirection();
      } else {
        words.push_back(read_word());
      }
    }
    add_command(words);
    return std::move(needs_);
  }

 private:
  static bool is_keyword(std::string_view word) {
    return is_word_among(
        word, {"if", "then", "elif", "else", "fi", "while", "until", "do", "done", "{", "}", "!"});
  }

  void skip(std::string_view characters) {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(characters), rest_.size()));
  }

  char take() {
    const char next = rest_.front();
    rest_.remove_prefix(1);
    return next;
  }

  void give_up() {
    rest_ = {};
    needs_.is_complete = false;
  }

  CommandWord read_word() {
    CommandWord word;
    char quote = 0;
    while (!rest_.empty() && (quote != 0 || rest_.find_first_of(" \t;&|()<>") != 0)) {
      const char next = take();
      if (quote == 0 ? next == '\'' || next == '"' : next == quote) {
        quote = quote == 0 ? next : '\0';
      } else if (quote == '\'') {
        word.text += next;
      } else if (next == '\\' && !rest_.empty()) {
        word.text += take();
      } else {
        word.text += next;
        word.is_literal &= !std::string_view(quote == 0 ? "$`~*?" : "$`").contains(next);
        if (next == '`' || (next == '$' && rest_.starts_with('('))) {
          give_up();
        }
      }
    }
    return word;
  }

  void read_redirection() {
    const bool is_output = rest_.starts_with('>');
    skip("<>&| \t");
    CommandWord target = read_word();
    if (target.is_literal && target.text.starts_with('/')) {
      (is_output ? needs_.outputs : needs_.files).push_back(std::move(target.text));
    }
  }

  void add_command(std::span<const CommandWord> words) {
    while (!words.empty()) {
      const auto& [text, is_literal] = words.front();
      words = words.subspan(1);
      if (text.starts_with("PATH=")) {
        give_up();
        return;
      }
      if (is_keyword(text) || is_shell_assignment(text)) {
        continue;
      }
      // A whole command in quotes is wrong whatever the variables in its arguments contain.
      if (text.starts_with('-') || (!is_literal && text.find(' ') > text.find_first_of("$`~*?"))) {
        needs_.is_complete = false;
        return;
      }
      needs_.programs.push_back(text);
      const std::string name = text.substr(text.rfind('/') + 1);
      if (name == "timeout" && !words.empty() && !words.front().text.starts_with('-')) {
        words = words.subspan(1);
      } else if (!is_word_among(name, {"exec", "env", "nice", "nohup", "setsid", "timeout"})) {
        add_arguments(name, words);
        return;
      }
    }
  }

  void add_arguments(std::string_view program, std::span<const CommandWord> words) {
    if (is_word_among(program, {".", "source", "case", "cd", "eval", "export"})) {
      give_up();  // These change the meaning of the words that follow.
    } else if (is_word_among(program, {"chroot", "chrt", "command", "flock", "ionice", "runuser",
                                       "su", "systemd-run", "taskset", "xargs"})) {
      needs_.is_complete = false;
    } else if (is_word_among(program,
                             {"sudo", "doas", "sh", "bash", "perl", "python", "python3"})) {
      const auto file =
          std::ranges::find_if(words, [](const CommandWord& word) { return word.text != "-n"; });
      if (file != words.end() && file->is_literal && file->text.starts_with('/')) {
        needs_.files.push_back(file->text);
      } else {
        needs_.is_complete = false;
      }
    }
  }

  std::string_view rest_;
  CommandNeeds needs_;
};

}  // namespace

CommandNeeds command_needs(std::string_view command) { return CommandScanner(command).scan(); }

}  // namespace dexlock
