#include "cli/run/remaining_command.hpp"

#include <fmt/format.h>
#include <stdlib.h>

#include <CLI/CLI.hpp>
#include <algorithm>

#include "cli/args/parse.hpp"
#include "cli/run/deadline_file.hpp"
#include "cli/run/sentinel.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/exit_now.hpp"
#include "cli/text/status_json.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"

namespace dexlock {

int remaining_command(std::span<const std::string> words) {
  CLI::App app(
      "Prints how many seconds a command started by `dex-lock run` can keep running if all further "
      "renewals fail. Exits with status 1 if no time is left, or if less time is left than --need "
      "requires.",
      "dex-lock remaining");
  app.group("Hold a lock");
  app.footer(R"(environment:
  DEXLOCK_DEADLINE_FILE  set by `dex-lock run`
examples:
  # in a script started by run: start a step only if five seconds are left
  dex-lock remaining --need 5 && five_second_step
  # the same check with JSON output
  dex-lock remaining --need 5 --json
)");
  std::string need;
  app.add_option("--need", need, "exit with status 0 only if at least this much time is left")
      ->type_name("SECONDS");
  bool json = false;
  app.add_flag("--json", json, "print one line of JSON");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  std::chrono::milliseconds needed{0};
  if (!need.empty() && !read_duration(need, kStopLimits, "--need", needed)) {
    return static_cast<int>(ExitStatus::usage);
  }
  const char* path = ::getenv("DEXLOCK_DEADLINE_FILE");
  if (path == nullptr || *path == '\0') {
    return usage_error(
        "remaining: DEXLOCK_DEADLINE_FILE is not set; call this from a command started by dex-lock "
        "run");
  }
  const auto deadline = read_deadline(path);
  if (!deadline && deadline.error().code == Errc::not_permitted) {
    complain("remaining: " + deadline.error().text);
    return static_cast<int>(ExitStatus::not_permitted);
  }
  const auto left = std::max(deadline.value_or(std::chrono::nanoseconds(0)) - boot_time(),
                             std::chrono::nanoseconds(0));
  const auto shown = std::chrono::floor<std::chrono::milliseconds>(left);
  const bool enough = left.count() > 0 && left >= needed;
  const int said =
      print(json ? json_answer().add("left_ms", shown.count()).add("enough", enough).text() + '\n'
                 : fmt::format("{}.{:03}\n", shown.count() / 1000, shown.count() % 1000));
  if (said == 0 && enough) {  // The output may have blocked, so both values are read again.
    const auto latest = read_deadline(path);
    if (latest && *latest - boot_time() > needed) {
      exit_now_with_success();
    }
  }
  return said != 0 ? said : static_cast<int>(ExitStatus::not_held);
}

}  // namespace dexlock
