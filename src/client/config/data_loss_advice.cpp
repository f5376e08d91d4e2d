#include "client/config/data_loss_advice.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <string_view>
#include <vector>

#include "base/hidden_passwords.hpp"
#include "base/message_lines.hpp"
#include "base/text.hpp"
#include "client/backends/backend.hpp"
#include "protocol/paxos/assembly.hpp"

namespace dexlock {
namespace {

std::string shell_assignment(std::string_view name, const std::string& value) {
  return std::string(name) + '=' + pasteable_word(value) + ' ';
}

}  // namespace

std::string command_for(const Config& config) {
  if (!config.of_client) {
    return "dex-lock";
  }
  std::string line;
  StoreVariables variables = store_variables(config);
  if (std::ranges::count(variables.login, "KUBECONFIG") > 0) {
    variables.destination.emplace_back("KUBECONFIG");
  }
  for (const std::string& name : variables.destination) {
    if (const char* value = std::getenv(name.c_str());
        value != nullptr && !has_secret_setting(value)) {
      line += shell_assignment(name, value);
    }
  }
  if (config.source.starts_with('/')) {
    line += shell_assignment("DEXLOCK_CONF", config.source);
  }
  if (!config.list.starts_with('/')) {
    std::string list;
    for (const ServerEntry& entry : config.servers) {
      const PublicAddress address =
          entry.backend->public_address(entry).value_or(PublicAddress{entry.shown});
      if (!address.password_variable.empty()) {  // The shell stops with this text if it is unset.
        line += fmt::format("{0}=\"${{{0}:?set it to the password first}}\" ",
                            address.password_variable);
      }
      list += (list.empty() ? "" : " ") + address.text;
    }
    line += shell_assignment("DEXLOCK_SERVERS", list);
  }
  if (config.group) {
    line += shell_assignment("DEXLOCK_GROUP", config.group->id);
  }
  if (!config.state_dir.empty()) {
    line += shell_assignment("DEXLOCK_STATE", config.state_dir.parent_path().native());
  }
  return line + "dex-lock";
}

std::string pasteable_word(const std::string& text) {
  const bool is_plain = std::ranges::all_of(text, [](char c) {
    return is_ascii_alphanumeric(c) || std::string_view("/:@.,_-").contains(c);
  });
  // A quoted bar must not look like the end of a line of the message.
  const std::string quoted =
      with_each_replaced(with_each_replaced(text, "'", R"('\'')"), "| ", "|'' ");
  return is_plain ? text : "'" + quoted + "'";
}

std::string data_loss_advice(const Config& config) {
  const std::string_view own = store_wording(config).data_loss_advice;
  return own.empty() ? start_over_advice()
                     : with_each_replaced(std::string(own), "dex-lock restored",
                                          command_for(config) + " restored");
}

std::string new_group_command(const Config& config) {
  const bool is_external_store = !store_wording(config).data_loss_advice.empty();
  return (is_external_store ? command_for(config) : "dex-lock") + " init-lock --new-group";
}

}  // namespace dexlock
