#include "cli/args/markdown_page.hpp"

#include <algorithm>
#include <cctype>

#include "cli/args/help_text.hpp"
#include "cli/args/overview.hpp"

namespace dexlock {
namespace {

// mkdocs takes the title from the first line.
std::string markdown_title(const std::string& title) {
  return "# " + title +
         "\n\n<!-- `dex-lock manual --markdown` writes this page. Edit the help in the source. "
         "-->\n\n";
}

std::string with_capital(std::string text) {
  if (!text.empty()) {
    text.front() = static_cast<char>(std::toupper(static_cast<unsigned char>(text.front())));
  }
  return text;
}

// The help uses backquotes for code, as Markdown does. Everything else in it is plain text.
std::string markdown_text(std::string_view text) {
  std::string out;
  bool is_code = false;
  for (const char c : text) {
    is_code = is_code != (c == '`');
    if (!is_code && (c == '<' || c == '|')) {
      out += c == '<' ? "&lt;" : "&#124;";
      continue;
    }
    if (!is_code && (c == '*' || c == '[' || c == '\\')) {
      out += '\\';
    }
    out += c;
  }
  return out;
}

std::string markdown_heading(const std::string& title, std::string_view level = "##") {
  return '\n' + std::string(level) + ' ' + markdown_text(with_capital(title)) + '\n';
}

std::string markdown_table(const std::string& column) {
  return "\n| " + column + " | Meaning |\n|---|---|\n";
}

std::string markdown_row(const std::string& code, const std::string& meaning) {
  // In a table, GitHub and mkdocs disagree about how to write a bar between backquotes.
  const std::string cell = code.contains('|') ? markdown_text(code) : '`' + code + '`';
  return "| " + cell + " | " + markdown_text(meaning) + " |\n";
}

std::string markdown_options(const CommandText& command) {
  std::string out = markdown_heading("options");
  const OptionText* previous = nullptr;
  for (const OptionText& option : command.options) {
    if (previous == nullptr || option.section != previous->section) {
      out += option.section.empty() ? "" : markdown_heading(option.section, "###");
      out += markdown_table("Option");
    }
    const std::string conflicts =
        option.conflicts.empty() ? "" : "; cannot be combined with " + option.conflicts;
    out += markdown_row(option_usage(option), option_meaning(option) + conflicts);
    previous = &option;
  }
  return out;
}

std::string markdown_section(const SectionText& section) {
  const bool is_code = section.title == "examples";
  std::string out = markdown_heading(section.title) + (is_code ? "\n```sh\n" : "");
  bool in_table = false;
  for (const std::string& line : section.lines) {
    const std::string text = line.substr(line.find_first_not_of(' '));
    const auto entry = entry_of(section, line);
    if (entry) {
      out += (in_table ? "" : markdown_table("Name")) + markdown_row(entry->first, entry->second);
    } else {
      out += is_code ? text + '\n' : '\n' + markdown_text(text) + '\n';
    }
    in_table = entry.has_value();
  }
  return is_code ? out + "```\n" : out;
}

}  // namespace

std::string markdown_page(const CommandText& command) {
  std::string out = markdown_title(command.called) + markdown_text(command.description) +
                    "\n\n```text\n" + command.called + ' ' + arguments_text(command) + "\n```\n";
  if (!command.arguments.empty()) {
    out += markdown_heading("arguments") + markdown_table("Argument");
    for (const OptionText& argument : command.arguments) {
      out += markdown_row(argument.names.front(), option_meaning(argument));
    }
  }
  out += markdown_options(command);
  for (const SectionText& section : command.sections) {
    out += markdown_section(section);
  }
  out += markdown_heading("exit statuses") + markdown_table("Status");
  for (const ExitStatusText& row : kExitStatuses) {
    if (concerns(row, command.word)) {
      out += markdown_row(std::to_string(static_cast<int>(row.status)), std::string(row.meaning));
    }
  }
  return out;
}

std::string markdown_index(std::span<const CommandText> all) {
  std::string out = markdown_title("Commands") +
                    "Each page lists the options, examples and exit statuses of one "
                    "command. `dex-lock COMMAND --help` and `man` show the same text.\n";
  for (const CommandText& first : all) {
    if (&first != &*std::ranges::find(all, first.group, &CommandText::group)) {
      continue;
    }
    out += markdown_heading(first.group) + markdown_table("Command");
    for (const CommandText& command : all) {
      if (command.group == first.group) {
        out += "| [`" + command.called + "`](" + command.word + ".md) | " +
               markdown_text(command.summary) + " |\n";
      }
    }
  }
  for (const SectionText& section : sections_of(kOverview)) {
    out += markdown_section(section);
  }
  return out;
}

}  // namespace dexlock
