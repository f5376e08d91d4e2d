#include "client/backends/ssh/ssh_settings.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "client/backends/ssh/ssh_command.hpp"

namespace dexlock {

std::unique_ptr<LineProcess> SshSettings::query(boost::asio::io_context& loop,
                                                std::vector<std::string> command,
                                                const ProcessPlace& place,
                                                std::function<void(const SshSettings&)> done) {
  command.back() = "true";  // A client that does not know -G runs this, and exits.
  const auto settings = std::make_shared<SshSettings>();
  const auto on_end = [settings, done = std::move(done)](const ProcessEnd& end) {
    done(end.exit_status == 0 ? *settings : SshSettings());
  };
  const auto on_line = [settings](std::string_view line) { settings->add_line(line); };
  auto process =
      LineProcess::start(loop, with_ssh_options(std::move(command), {"-G"}),
                         {.on_line = on_line, .on_end = on_end}, /*recallable=*/false, place);
  return process ? std::move(*process) : nullptr;
}

void SshSettings::add_line(std::string_view line) {
  if (const auto space = line.find(' '); space != std::string_view::npos) {
    values_.emplace(line.substr(0, space), line.substr(space + 1));
  }
}

std::string SshSettings::value(const std::string& name) const {
  const auto found = values_.lower_bound(name);
  return found == values_.end() || found->first != name ? "" : found->second;
}

std::string SshSettings::text() const {
  std::string lines;
  for (const auto& [name, setting] : values_) {
    lines.append(name).append(" ").append(setting).append("\n");
  }
  return lines;
}

bool SshSettings::has_proxy() const {
  return values_.contains("proxyjump") || values_.contains("proxycommand");
}

bool SshSettings::depends_on_caller() const {
  return std::ranges::any_of(values_, [](const auto& setting) {
    const auto& [name, text] = setting;
    // The last text is the default of an ssh without built-in FIDO support.
    if (text == "none" || text == "SSH_AUTH_SOCK" || text == "$SSH_SK_PROVIDER") {
      return false;
    }
    // Any argument of this command may be a path, unless it is an option without a value.
    const bool is_command = name == "knownhostscommand";
    const auto is_relative = [is_command](const auto& part) {
      const std::string_view word(part.begin(), part.end());
      return word.find_first_of(is_command && !word.contains('=') ? "/~%-" : "/~%") != 0;
    };
    const bool has_paths = is_command || name.ends_with("file") || name == "identityagent" ||
                           name == "revokedhostkeys" || name == "controlpath";
    const char separator = is_command || name.ends_with("hostsfile") ? ' ' : '\n';
    return text.contains('$') || text.contains("./") ||
           (has_paths && std::ranges::any_of(std::views::split(text, separator), is_relative));
  });
}

std::string SshSettings::host_key_alias() const {
  if (values_.contains("hostkeyalias")) {
    return value("hostkeyalias");
  }
  const std::string host = value("hostname");
  return value("port") == "22" ? host : '[' + host + "]:" + value("port");
}

// ssh prints the names of key files before it puts the host name into them.
bool SshSettings::differs_only_in_address(const SshSettings& other) const {
  const auto relevant = [](std::multimap<std::string, std::string> values) {
    for (const char* const name : {"hostname", "hostkeyalias", "controlpath"}) {
      values.erase(name);
    }
    return values;
  };
  const auto own = relevant(values_);
  return own == relevant(other.values_) && std::ranges::none_of(own, [](const auto& setting) {
           const std::string& text = setting.second;
           return text.contains("%h") || text.contains("%C") || text.contains("%k");
         });
}

}  // namespace dexlock
