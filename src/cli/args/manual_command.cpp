#include "cli/args/manual_command.hpp"

#include <CLI/CLI.hpp>
#include <fstream>

#include "cli/args/completion.hpp"
#include "cli/args/manual_page.hpp"
#include "cli/args/markdown_page.hpp"
#include "cli/args/parse.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"

namespace dexlock {
namespace {

bool write_page(const std::string& directory, const std::string& name, const std::string& text) {
  const std::string path = directory + "/" + name;
  std::ofstream out(path, std::ios::binary);
  out << text;
  out.close();
  if (!out) {
    complain("cannot write " + path + "; check that the directory exists and is writable");
  }
  return static_cast<bool>(out);
}

bool write_pages(const std::string& directory, std::span<const CommandText> commands) {
  bool written = write_page(directory, "dex-lock.1", overview_page(commands));
  for (const CommandText& command : commands) {
    written =
        written && write_page(directory, page_name(command) + ".1", manual_page(command, commands));
  }
  return written;
}

bool write_markdown(const std::string& directory, std::span<const CommandText> commands) {
  bool written = write_page(directory, "README.md", markdown_index(commands));
  for (const CommandText& command : commands) {
    written = written && write_page(directory, command.word + ".md", markdown_page(command));
  }
  return written;
}

}  // namespace

int manual_command(std::span<const std::string> words) {
  CLI::App app("Writes the manual pages for all commands, or prints a shell completion script.",
               "dex-lock manual");
  app.group("Other");
  app.footer(R"(examples:
  # enable completion in this shell without installing a package
  source <(dex-lock manual --completion bash)
  # read a manual page
  dex-lock manual --man /tmp && man /tmp/dex-lock-run.1
)");
  std::string directory;
  std::string shell;
  auto* man =
      app.add_option("--man", directory, "write a manual page for each command into this directory")
          ->type_name("DIRECTORY");
  auto* markdown = app.add_option("--markdown", directory, "write the same pages as Markdown files")
                       ->type_name("DIRECTORY")
                       ->excludes(man);
  app.add_option("--completion", shell, "print the completion script for this shell")
      ->check(CLI::IsMember({"bash", "zsh", "fish"}))
      ->type_name("SHELL")
      ->excludes(man, markdown);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  if (!directory.empty()) {
    const auto write = markdown->count() > 0 ? write_markdown : write_pages;
    return static_cast<int>(write(directory, all_command_texts()) ? ExitStatus::ok
                                                                  : ExitStatus::damaged);
  }
  if (shell.empty()) {
    return usage_error(
        "manual: specify --man DIRECTORY or --completion SHELL; see dex-lock manual --help");
  }
  return print(completion_script(shell));
}

}  // namespace dexlock
