#include "cli/inspect/status_command.hpp"

#include <fmt/format.h>

#include <CLI/CLI.hpp>

#include "base/plural.hpp"
#include "base/server_message.hpp"
#include "cli/inspect/look_options.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "client/api/command_support.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/one_shot.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kShortIdBytes = 8;

std::string short_id(const std::string& id) { return id.substr(0, kShortIdBytes); }

std::string space_text(const ServerStatus& server) {
  if (!server.free_bytes) {
    return "free space unknown";
  }
  std::string text = shown_bytes(server.free_bytes) + " free";
  if (server.free_inodes && server.inodes) {
    text += ", " + plural(*server.free_inodes, "inode");
  }
  return text;
}

// The public API gives a server's error only as text. `store` covers every kind of single store.
bool has_failed_login(const ServerStatus& server, const StoreFacts& store) {
  const auto says = [&](const char* phrase) { return server.trouble.contains(phrase); };
  return store.rejects_client || says("refused the login") || says(" key") || says("certificate");
}

std::string server_text(const ServerStatus& server, const StoreFacts& store, bool has_group) {
  const bool is_new = !has_group && server.trouble.empty();
  const char* failure = has_failed_login(server, store) ? "unavailable" : "unreachable";
  std::string text = fmt::format("{}: {}\n", shown_text(server.name),
                                 !server.reachable ? failure
                                 : server.votes    ? "up, voting"
                                 : is_new          ? "up, not used yet"
                                                   : "up, not voting");
  if (!server.trouble.empty()) {
    text += "  " + shown_message(without_server_name(server.trouble, server.name), "\n    ") + '\n';
  }
  if (!server.reachable) {
    return text;
  }
  text += fmt::format("  connect {}, ping {}\n", shown_time(server.greeting),
                      shown_time(server.answer));
  if (server.incarnation.empty()) {
    return text +
           fmt::format("  no store in {}, {}\n", shown_text(server.directory), space_text(server));
  }
  text += fmt::format("  {} store in {}, sync {}, {}\n", server.format,
                      shown_text(server.directory), server.sync, space_text(server));
  text += fmt::format("  store ID {}, boot ID {}, {}\n", short_id(server.incarnation),
                      short_id(server.boot),
                      server.group.empty()
                          ? "no group"
                          : fmt::format("group {} epoch {}", short_id(server.group), server.epoch));
  return text;
}

std::string text_of(const ServersStatus& sight, const StoreFacts& store) {
  const auto scope = lock_scope();
  std::string text =
      fmt::format("configuration: {}\n", sight.config.empty() ? "none" : shown_text(sight.config));
  text += scope ? fmt::format("lock scope: {}\n", shown_text(*scope)) : "";
  for (const ServerStatus& server : sight.servers) {
    text += server_text(server, store, !sight.group.empty());
  }
  for (const std::string& problem : sight.problems) {
    text += "problem: " + shown_message(problem, "\n  ") + '\n';
  }
  if (!sight.group.empty() && sight.has_majority() && sight.voting() < sight.servers.size()) {
    text +=
        "if a server is permanently lost, replace it in lock_servers, then run dex-lock "
        "reconfigure\n";
  }
  return text + shown_verdict(sight, store) + '\n';
}

}  // namespace

int status_command(std::span<const std::string> words) {
  CLI::App app(
      "Shows the state of each lock server. The last line says whether a majority of the servers "
      "is available. Exits with 0 if it is.",
      "dex-lock status");
  app.group("Run a lock server");
  app.footer(R"(examples:
  # check whether a majority is available
  dex-lock status
  # for monitoring: exit with 1 unless a majority responds within two seconds
  dex-lock status --json --patience 2
)");
  LookOptions look;
  look.add_to(app);
  const auto inspector = look.open(app, words);
  if (!inspector) {
    return inspector.error();
  }
  ServersStatus sight = (*inspector)->servers();
  for (const std::string& problem : (*inspector)->check_lost_servers()) {
    sight.problems.push_back(problem);
  }
  const int said =
      print(look.json ? json_answer(sight) + '\n' : text_of(sight, (*inspector)->store_facts()));
  return said != 0 ? said
                   : static_cast<int>(sight.has_majority() ? ExitStatus::ok : ExitStatus::not_held);
}

}  // namespace dexlock
