// With DEXLOCK_SMALL: what stands in for the commands that this build leaves out.
#include <CLI/CLI.hpp>
#include <string>

#include "cli/agent/agent_command.hpp"
#include "cli/args/parse.hpp"
#include "cli/dashboard/dashboard_command.hpp"
#include "cli/failover/failover_command.hpp"
#include "cli/serve_command.hpp"
#include "cli/text/complain.hpp"
#include "dexlock/exit_status.hpp"

namespace dexlock {
namespace {

int left_out(const std::string& command, std::span<const std::string> words) {
  const std::string why = "this small build does not include \"" + command +
                          "\"; for a full build, run: cmake -S . -B build/release && "
                          "cmake --build build/release";
  CLI::App app(why, "dex-lock " + command);
  app.group("Not in this build");
  app.allow_extras();
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  complain(why);
  return static_cast<int>(ExitStatus::usage);
}

}  // namespace

int agent_command(std::span<const std::string> words) { return left_out("agent", words); }

int dashboard_command(std::span<const std::string> words) { return left_out("dashboard", words); }

int failover_command(std::span<const std::string> words) { return left_out("failover", words); }

int serve_command(std::span<const std::string> words) { return left_out("serve", words); }

}  // namespace dexlock
