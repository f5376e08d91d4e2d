#include "client/config/group_binding.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <string_view>
#include <utility>
#include <vector>

#include "base/fields.hpp"
#include "client/config/data_loss_advice.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kBindingBytesMax = std::size_t{64} * 1024;
// These lines precede the servers: the list's digest, remote_path, etcd_prefix, the chosen place.
constexpr std::size_t kBindingHeadLines = 4;

bool has_list_file(const Config& config) { return config.list.contains('/'); }

bool depends_on_directory(const Config& config) {
  return std::ranges::any_of(config.servers, [&config](const ServerEntry& entry) {
    return entry.backend->place(entry, config).directory.has_value();
  });
}

// Returns the text that identifies the setting, or nothing if the caller has chosen its locks.
std::optional<std::string> setting_key(const ConfigPlaces& places, const Config& config) {
  const bool has_choice = any_server(config, &Capabilities::has_chosen_place);
  const ChosenPlace chosen = chosen_place(config);
  if (config.embedded_default || places.group || places.lock_schema ||
      (has_choice && (chosen.text.empty() || chosen.is_inherited))) {
    return std::nullopt;
  }
  const std::string directory = (std::filesystem::path(config.source) / "").lexically_normal();
  if (has_list_file(config)) {
    return directory;
  }
  if (has_choice) {
    return config.servers.front().shown;
  }
  // The list is explicit, but a directory still supplies remote_path or etcd_prefix.
  return directory.starts_with('/') && depends_on_directory(config)
             ? std::optional(fmt::format("{}\n{}", directory, fmt::join(shown_names(config), " ")))
             : std::nullopt;
}

std::string binding_text(const Config& config, const StatePath& group_file) {
  const bool has_choice = any_server(config, &Capabilities::has_chosen_place);
  std::string text =
      fmt::format("{}\n{}\n{}\n{}", group_file.path().filename().native(), config.remote_path.path,
                  config.etcd_prefix, has_choice ? config.servers.front().address : "");
  for (const ServerEntry& entry : config.servers) {
    text += '\n' + entry.backend->public_address(entry).value_or(PublicAddress{entry.shown}).text;
  }
  return text;
}

// The credentials come from `config`.
std::optional<Config> bound_config(const Fields& lines, Config config) {
  std::vector<std::string> list;
  for (std::size_t line = kBindingHeadLines; line < lines.size(); ++line) {
    list.emplace_back(lines[line]);
  }
  auto servers = parse_server_entries(list);
  if (!servers || servers->empty()) {
    return std::nullopt;
  }
  config.servers = std::move(*servers);
  config.remote_path = {.path = std::string(lines[1])};
  config.etcd_prefix = lines[2];
  if (!lines[3].empty()) {
    config.servers.front().address = lines[3];
  }
  return config;
}

// The directory on the servers is shown only if it differs from that of `other`.
std::string bound_place_text(const Config& config, const Config& other) {
  if (std::string chosen = chosen_place(config).text; !chosen.empty()) {
    return chosen;
  }
  std::string text = fmt::format("{}", fmt::join(shown_names(config), " "));
  if (config.remote_path.path != other.remote_path.path) {
    text += " with remote_path " + config.remote_path.path;
  }
  if (config.etcd_prefix != other.etcd_prefix) {
    text += " with etcd_prefix " + config.etcd_prefix;
  }
  return text;
}

std::string advice_for_change(const Config& before, const Config& now) {
  if (shown_names(before) == shown_names(now)) {
    const std::string_view advice = chosen_place(now).advice;
    return advice.empty() ? "if that is a mistake, undo the change" : std::string(advice);
  }
  const bool can_reconfigure = all_servers(before, &Capabilities::changes_members) &&
                               all_servers(now, &Capabilities::changes_members) &&
                               before.remote_path.path == now.remote_path.path;
  return "if that is a mistake, undo the change | to move the locks, " +
         (can_reconfigure ? fmt::format("run: {} reconfigure --from '{}'", command_for(now),
                                        fmt::join(shown_names(before), " "))
                          : "see: dex-lock migrate --help");
}

std::string change_refusal(const Config& before, const std::string& id, const Config& now) {
  const bool is_address =
      any_server(now, &Capabilities::has_chosen_place) && shown_names(before) == shown_names(now);
  return fmt::format(
      "{} now leads to other locks than before, so a lock could have two holders | before: {} "
      "(group {}) | now: {} | {} | to switch without the former locks, stop the jobs that use "
      "them, and run: {} init-lock --new-group",
      is_address ? now.servers.front().shown : now.source, bound_place_text(before, now), id,
      bound_place_text(now, before), advice_for_change(before, now), command_for(now));
}

}  // namespace

GroupBinding::GroupBinding(const ConfigPlaces& places, const Config& config,
                           const HostMemory& memory) {
  const auto key = setting_key(places, config);
  if (!key) {
    return;
  }
  const auto file_of = [state = memory.file().parent().parent()](const std::string& text) {
    return HostMemory::group_file(state, text).with_suffix(".setting");
  };
  StatePath file = file_of(*key);
  // Clients with a kubeconfig each use different clusters on purpose.
  if (const char* kubeconfig = std::getenv("KUBECONFIG");
      kubeconfig != nullptr && any_server(config, &Capabilities::has_chosen_place)) {
    (config.of_client ? file : clients_file_) = file_of(fmt::format("{}\n{}", *key, kubeconfig));
  }
  text_ = binding_text(config, memory.file());
  group_file_ = memory.file();
  if (file.read_terminated(kBindingBytesMax) != text_) {
    file_ = std::move(file);
  }
}

std::optional<FormerGroup> GroupBinding::former(const Config& config) const {
  // The file `group` decides by itself. A gateway may also have the ID of its client here.
  const bool is_named = config.group && config.group->origin.contains('/');
  const auto text =
      is_pending() && !is_named ? file_.read_terminated(kBindingBytesMax) : std::nullopt;
  const auto lines =
      text ? split_fields(*text, '\n', kBindingHeadLines + kServersMax) : std::nullopt;
  auto before = lines ? bound_config(*lines, config) : std::nullopt;
  if (!before) {
    return std::nullopt;
  }
  // The ID is read from the list's own file, because init-lock --new-group may have replaced it.
  const auto id = HostMemory::group_in(file_.parent() / lines->front());
  if (!id || id == HostMemory::group_in(group_file_)) {
    return std::nullopt;
  }
  std::string refusal = change_refusal(*before, *id, config);
  return FormerGroup{.id = *id, .config = std::move(*before), .refusal = std::move(refusal)};
}

bool is_notice_of_move(const Record& record) {
  // A user cannot empty a value, so this word withdraws the notice by hand.
  return (!record.data.empty() && record.data != "canceled") ||
         record.gate.state != GateState::open;
}

void GroupBinding::save(bool on_purpose) const {
  if (is_pending()) {
    // A state directory that is full or read-only must not stop a job on a known group.
    static_cast<void>(file_.replace(text_ + '\n'));
  }
  if (on_purpose && !clients_file_.empty()) {
    clients_file_.remove();
  }
}

}  // namespace dexlock
