// The table of the options of `dex-lock run`. The parser, its conflicts, the help, the manual page
// and the shell completion come from it. tests/stores/job_table.bash reads its options from the
// help.
//
// Threads: one.
#pragma once

#include <optional>
#include <string>

#include "cli/args/sharing_options.hpp"
#include "cli/run/run_options.hpp"

namespace CLI {
class App;
}

namespace dexlock {

// The parser stores most values directly in `options`. The other members have the values that
// read_run_options() still has to convert, and their defaults.
struct RunArguments {
  RunOptions& options;
  std::string timeout = "30";
  std::string stop_timeout = "0";
  std::string wait{};
  std::string schedule{};
  std::optional<std::string> grace{};
  std::string order{};
  std::string signal = "TERM";
  std::string signals_to = "all";
  SharingOptions sharing{};
  std::string max_run{};
  std::string min_hold{};
  std::string hook_timeout = "60";
};

// Adds all options and their conflicts. `arguments` must exist until `app` has parsed the words.
void add_run_options(CLI::App& app, RunArguments& arguments);

// These two check the rules of the table that CLI11 cannot express. Each returns an error message
// if the options that `app` has parsed break a rule.
[[nodiscard]] std::optional<std::string> missing_run_option(const CLI::App& app);
[[nodiscard]] std::optional<std::string> run_sharing_conflict(const CLI::App& app,
                                                              const Sharing& sharing);

}  // namespace dexlock
