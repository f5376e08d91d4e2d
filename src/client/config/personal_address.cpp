#include "client/config/personal_address.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "client/backends/ssh/ssh_command.hpp"

namespace dexlock {

std::string personal_address_refusal(std::string_view failure, const Config& config,
                                     const std::vector<ServerEntry>& entries) {
  const auto is_personal = [&config](const ServerEntry& entry) {
    return !entry.user_host.empty() && !entry.user_host.contains('@') &&
           !(entry.path.empty() ? config.remote_path.path : entry.path).starts_with('/');
  };
  const auto first = std::ranges::find_if(entries, is_personal);
  if (first == entries.end() || names_ssh_user(config.ssh_options)) {
    return {};
  }
  std::vector<std::string> example;
  for (const ServerEntry& entry : config.servers) {
    std::string& text = example.emplace_back(entry.shown);
    if (is_personal(entry)) {
      const std::size_t scheme = text.find("://");
      text.insert(scheme == std::string::npos ? 0 : scheme + 3, "locks@");
    }
  }
  return fmt::format(
      "{}, because {} has no user name, so each user of this machine would get separate locks | "
      "name the account that stores the locks in {}, as in: {} | or set remote_path to an absolute "
      "path | if these servers already have locks, name the account that has them",
      failure, first->shown, config.list, fmt::join(example, " "));
}

}  // namespace dexlock
