#include "cli/args/completion.hpp"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <vector>

#include "cli/args/command_text.hpp"
#include "cli/text/complain.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/inspection.hpp"
#include "os/signal_names.hpp"

namespace dexlock {
namespace {

struct TypedWord {
  std::string text;    // without quotes
  std::size_t at = 0;  // where it begins in the line
};

using TypedWords = std::span<const TypedWord>;

// As shells read them. The last one may be empty: nothing has been typed of it.
std::vector<TypedWord> words_of(std::string_view line) {
  std::vector<TypedWord> words;
  bool inside = false;
  char quote = 0;
  for (std::size_t i = 0; i < line.size(); ++i) {
    const bool ends = quote == 0 && (line[i] == ' ' || line[i] == '\t' || line[i] == '\n');
    if (!ends && !inside) {
      words.push_back({.text = "", .at = i});
    }
    inside = !ends;
    if (line[i] == quote) {
      quote = 0;
    } else if (quote == 0 && (line[i] == '\'' || line[i] == '"')) {
      quote = line[i];
    } else if (inside) {
      i += line[i] == '\\' && quote != '\'' && i + 1 < line.size() ? 1U : 0U;
      words.back().text += line[i];
    }
  }
  if (!inside) {
    words.push_back({.text = "", .at = line.size()});
  }
  return words;
}

std::string offer(const std::string& word, const std::string& meaning = "") {
  return word + (meaning.empty() ? "" : '\t' + meaning) + '\n';
}

// `before`, here and below: what is in the same word, as `--also=`.
std::string known_locks(const std::string& before) {
  constexpr std::chrono::milliseconds kPatience{1500};
  constexpr unsigned kSecondsAtMost = 2;  // also where a disk hangs
  std::signal(SIGALRM, [](int) { ::_exit(0); });
  ::alarm(kSecondsAtMost);
  std::string out;
  const auto inspector = Inspector::open({.patience = kPatience, .majority_is_enough = true});
  if (const auto seen = inspector ? (*inspector)->locks("*") : std::unexpected(inspector.error())) {
    for (const LockStatus& lock : seen->locks) {
      out += offer(before + lock.name, lock.is_held()       ? "held"
                                       : lock.is_reserved() ? "reserved"
                                                            : "free");
    }
  }
  return out;
}

std::string known_signals(const std::string& before) {
  std::string out;
  for (int number = 1; number < SIGSYS; ++number) {
    out += offer(before + signal_name(number));
  }
  return out;
}

// All there are; or those that a section of the help explains: for ACTION, `actions`.
std::string choices_of(const CommandText& command, const OptionText& wanted,
                       const std::string& before) {
  std::string out;
  for (const std::string& choice : wanted.choices) {
    out += offer(before + choice);
  }
  for (const SectionText& section : command.sections) {
    const bool explains = std::ranges::equal(section.title, wanted.value + 's', {}, {}, ::tolower);
    for (const std::string& line : explains ? section.lines : std::vector<std::string>()) {
      if (const auto entry = entry_of(section, line)) {
        out += offer(entry->first.substr(0, entry->first.find(' ')), entry->second);
      }
    }
  }
  return out;
}

std::string value_answer(const CommandText& command, const OptionText& wanted,
                         const std::string& typed, const std::string& before = "") {
  const std::string& value = wanted.value;
  if (value == "COMMAND") {
    return "command\n" + typed + '\n';
  }
  if (value == "FILE" || value == "HOST") {
    return value == "FILE" ? "file\n" : "hostname\n";
  }
  if (value == "DIRECTORY" || value == "DIR") {
    return "directory\n";
  }
  if (value == "NAME" || value == "PATTERN") {
    return "words\n" + known_locks(before);
  }
  return "words\n" + (value == "SIGNAL"
                          ? known_signals(before + (typed.starts_with("SIG") ? "SIG" : ""))
                          : choices_of(command, wanted, before));
}

const OptionText* option_called(const CommandText& command, std::string_view name) {
  const auto found = std::ranges::find_if(command.options, [&](const OptionText& option) {
    return std::ranges::find(option.names, name) != option.names.end();
  });
  return found == command.options.end() ? nullptr : &*found;
}

// Without those that stand in the line before and do not repeat.
std::string options_answer(const CommandText& command, TypedWords before) {
  std::string out = "words\n";
  for (const OptionText& option : command.options) {
    const bool given = !option.repeats && std::ranges::any_of(before, [&](const TypedWord& word) {
      return option_called(command, word.text) == &option;
    });
    for (const std::string& name : given ? std::vector<std::string>() : option.names) {
      out += offer(name, option.text);
    }
  }
  return out;
}

// `words`: behind the command's name.
std::string answer_for(const CommandText& command, TypedWords words, std::string_view line) {
  const std::vector<OptionText>& arguments = command.arguments;
  const auto inner = std::ranges::find(arguments, "COMMAND", &OptionText::value);
  auto argument = arguments.begin();   // that comes next
  const OptionText* wanted = nullptr;  // the value of the option before
  const std::string& last = words.back().text;
  for (const TypedWord& word : words) {
    const bool is_last = &word == &words.back();
    const bool is_option = word.text.starts_with('-');
    if (wanted == nullptr && !is_option && argument == inner && inner != arguments.end()) {
      return (is_last ? "command\n" : "argument\n") + std::string(line.substr(word.at)) + '\n';
    }
    if (is_last) {
      break;
    }
    if (wanted != nullptr) {
      wanted = nullptr;
    } else if (word.text == "--" && inner != arguments.end()) {
      argument = inner;
    } else if (is_option) {
      wanted = option_called(command, word.text);
      wanted = wanted != nullptr && wanted->value.empty() ? nullptr : wanted;
    } else if (argument != arguments.end() && !argument->repeats) {
      ++argument;
    }
  }
  if (wanted != nullptr) {
    return value_answer(command, *wanted, last);
  }
  const std::size_t value_at = last.find('=') + 1;
  if (const auto* option = option_called(command, last.substr(0, value_at - 1)); value_at != 0) {
    return option == nullptr
               ? ""
               : value_answer(command, *option, last.substr(value_at), last.substr(0, value_at));
  }
  return last.starts_with('-') || argument == arguments.end()
             ? options_answer(command, words.first(words.size() - 1))
             : value_answer(command, *argument, last);
}

std::string commands_answer() {
  std::string out = "words\n";
  for (const Command& command : all_commands()) {
    out += command.summary == kHidden
               ? ""
               : offer(std::string(command.name), std::string(command.summary));
  }
  return out + offer("--help", "show the everyday commands") +
         offer("--version", "show the version");
}

// By the name that stands in the line, perhaps as a path; or null.
const Command* command_called(std::string_view word) {
  const auto commands = all_commands();
  const auto found = std::ranges::find(commands, word.substr(word.rfind('/') + 1), &Command::name);
  return found == commands.end() || found->summary == kHidden ? nullptr : &*found;
}

std::string answer_to(std::string_view line) {
  const std::vector<TypedWord> typed = words_of(line);
  TypedWords words = typed;
  while (words.size() > 1 && words.front().text.contains('=')) {  // DEXLOCK_CONF=... dex-lock
    words = words.subspan(1);
  }
  const Command* command = command_called(words.front().text);
  if (command == nullptr || !command->is_link) {  // dex-lock, or another name that a user gave it
    words = words.subspan(1);
    if (words.size() <= 1 || words.front().text == "help") {
      return commands_answer();
    }
    command = command_called(words.front().text);
  }
  words = words.subspan(1);
  return command == nullptr || words.empty() ? "" : answer_for(command_text(*command), words, line);
}

}  // namespace

int complete_command(std::span<const std::string> words) {
  return words.size() == 1 ? print(answer_to(words.front())) : static_cast<int>(ExitStatus::usage);
}

}  // namespace dexlock
