#include "cli/look/history_command.hpp"

#include <fmt/format.h>

#include <CLI/CLI.hpp>

#include "cli/look/look_options.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "cli/text/status_of.hpp"

namespace dexlock {
namespace {

constexpr const char* kMayLack =
    "this list may omit old holders, especially if a server has crashed or was lost; times come "
    "from the servers' clocks";

std::string how_text(const std::string& how) {
  return how == "expired" ? "expired, taken over" : how == "ended" ? "ended, not known how" : how;
}

std::string table(const std::vector<HoldStatus>& holds) {
  std::string text;
  const auto row = [&](std::string_view token, std::string_view from, std::string_view to,
                       std::string_view how, std::string_view who) {
    text += fmt::format("{:>6}  {:<19}  {:<19}  {:<20}  {}\n", token, from, to, how, who);
  };
  row("TOKEN", "FROM", "TO", "HOW", "WHO");
  for (const HoldStatus& hold : holds) {
    row(std::to_string(hold.token), shown_moment(hold.from), shown_moment(hold.to),
        how_text(hold.how), shown_text(hold.who));
  }
  return text;
}

}  // namespace

int history_command(std::span<const std::string> words) {
  CLI::App app(
      "Shows up to 20 recent holders of a lock, newest first. Plain SSH servers keep no history, "
      "so they report only the current and the previous holder.",
      "dex-lock history");
  app.group("Inspect locks");
  app.footer(R"(examples:
  # find out who held the lock last night
  dex-lock history backup
)");
  std::string name;
  LookOptions look{.majority_is_enough = true};
  app.add_option("NAME", name, "name of the lock")->required();
  look.add_to(app);
  const auto inspector = look.open(app, words);
  if (!inspector) {
    return inspector.error();
  }
  const auto sight = (*inspector)->history(name);
  if (!sight) {
    return failed_by(sight.error());
  }
  const int status = status_after(sight->servers, sight->troubles);
  if (!sight->servers.usable) {
    return status;
  }
  if (!look.json) {
    complain(kMayLack);
  }
  const int said = print(look.json ? json_answer(*sight) + '\n' : table(sight->holds));
  return said != 0 ? said : status;
}

}  // namespace dexlock
