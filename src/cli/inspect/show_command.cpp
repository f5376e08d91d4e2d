#include "cli/inspect/show_command.hpp"

#include <CLI/CLI.hpp>
#include <optional>

#include "cli/args/keeper_use.hpp"
#include "cli/inspect/look_options.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/one_shot.hpp"

namespace dexlock {
namespace {

std::string json_of(const OwnHoldStatus& own) {
  return JsonObject()
      .add("owner", own.owner)
      .add("holds", own.token != 0)
      .add("token", own.token == 0 ? std::nullopt : std::optional(own.token))
      .add("left_ms", own.token == 0 ? std::nullopt : std::optional(own.left.count()))
      .add("unconfirmed", own.unconfirmed)
      .text();
}

std::string json_text(const OneLockStatus& sight, const std::optional<OwnHoldStatus>& own) {
  JsonObject object = json_answer();
  object.add_json("lock", json_of(sight.lock));
  object.add_json("own", own ? json_of(*own) : "null");
  std::vector<std::string> servers;
  for (std::size_t at = 0; at < sight.on_server.size(); ++at) {
    const LockOnServer& one = sight.on_server[at];
    servers.push_back(JsonObject()
                          .add("name", sight.servers.servers[at].name)
                          .add_if("trouble", one.trouble)
                          .add_json("lock", one.lock ? json_of(*one.lock) : "null")
                          .text());
  }
  object.add_json("servers", json_array(servers));
  add_group(object, sight.servers);
  return object.text() + '\n';
}

int show_json(const OneShotOptions& options, const InspectorOptions& inspecting) {
  const auto own = own_hold(options.name, options.owner);
  if (!own) {
    return failed_by(own.error());
  }
  const auto inspector = Inspector::open(inspecting, options.keeper);
  if (!inspector) {
    return failed_by(inspector.error());
  }
  const auto sight = (*inspector)->lock(options.name);
  if (!sight) {
    return failed_by(sight.error());
  }
  if (!sight->servers.usable) {
    return status_after(sight->servers, {});
  }
  return print(json_text(*sight, *own));
}

}  // namespace

int show_command(std::span<const std::string> words) {
  CLI::App app(
      "Shows the holder of a lock, its waiters, and its state on each lock server, like show-lock.",
      "dex-lock show");
  app.group("Inspect locks");
  app.footer(R"(examples:
  # show who holds the lock
  dex-lock show backup
  # print the same information as JSON
  dex-lock show backup --json
)");
  OneShotOptions options;
  LookOptions look{.majority_is_enough = true};
  app.add_option("NAME", options.name, "name of the lock")->capture_default_str();
  const auto* owner = add_owner_option(app);
  look.add_to(app);
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  InspectorOptions inspecting;
  if (!look.read(inspecting)) {
    return static_cast<int>(ExitStatus::usage);
  }
  options.owner = owner_in(*owner);
  options.keeper = keeper_use();
  if (look.json) {
    return show_json(options, inspecting);
  }
  const auto text = show_lock(options, inspecting);
  return text ? print(shown_lines(*text)) : failed_by(text.error());
}

}  // namespace dexlock
