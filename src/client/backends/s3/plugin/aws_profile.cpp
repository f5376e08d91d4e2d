#include "client/backends/s3/plugin/aws_profile.hpp"

#include <algorithm>
#include <boost/algorithm/string/case_conv.hpp>
#include <utility>

#include "base/text.hpp"
#include "base/try.hpp"

namespace dexlock {
namespace {

// Removes a trailing comment, and the quotes around a value.
std::string plain_aws_value(std::string_view text) {
  const std::string value = trimmed_setting(text.substr(
      0, std::min({text.find(" #"), text.find("\t#"), text.find(" ;"), text.find("\t;")})));
  const bool is_quoted =
      value.size() > 1 && value[0] == value.back() && (value[0] == '"' || value[0] == '\'');
  return is_quoted ? value.substr(1, value.size() - 2) : value;
}

std::string aws_value_of(const std::string& key, std::string_view text) {
  return key == "credential_process" ? trimmed_setting(text) : plain_aws_value(text);
}

bool names_aws_profile(std::string_view header, const std::string& name) {
  const std::string title = trimmed_setting(header.substr(1, header.find(']') - 1));
  const bool has_prefix = title.starts_with("profile ") || title.starts_with("profile\t");
  return plain_aws_value(title.substr(has_prefix ? 8 : 0)) == name;
}

// Returns no value if the file does not have the profile.
Result<std::optional<AwsSettings>> read_aws_section(const AwsHost& host, const std::string& path,
                                                    const std::string& name) {
  TRY_ASSIGN(const auto file, host.read_file(path));
  std::string_view rest = file;
  if (rest.contains('\0')) {
    return fail(Errc::bad_config, one_line(path) + ' ' + std::string(kNotUtf8Advice));
  }
  std::optional<AwsSettings> found;
  std::optional<bool> is_selected;
  // A line that is indented further than the last key continues its value. A nested block, such as
  // that of `s3`, thus becomes one value that is never used.
  std::size_t key_indent = std::string::npos;
  std::string key;
  for (int number = 1; !rest.empty(); ++number) {
    const std::string_view raw = rest.substr(0, rest.find_first_of("\r\n"));
    rest.remove_prefix(raw.size());
    rest.remove_prefix(rest.starts_with("\r\n") ? 2 : std::min<std::size_t>(rest.size(), 1));
    const std::string line = trimmed_setting(raw);
    const auto indent = raw.find_first_not_of(" \t");
    if (line.empty() || line[0] == '#' || line[0] == ';') {
      continue;
    }
    if (indent > key_indent) {
      if (found && is_selected == true) {
        (*found)[key] = trimmed_setting((*found)[key] + ' ' + aws_value_of(key, line));
      }
      continue;
    }
    key_indent = indent;
    if (line.starts_with('[') && line.contains(']')) {
      is_selected = names_aws_profile(line, name);
      key_indent = std::string::npos;
      if (*is_selected && !found) {
        found.emplace();
      }
      continue;
    }
    if (is_selected == false && line[0] != '[') {
      continue;
    }
    const auto equals = line.find_first_of("=:");
    key = trimmed_setting(line.substr(0, equals));
    if (!found || equals == std::string::npos || key.find_first_of("[ ") != std::string::npos) {
      return fail(Errc::bad_config, "line " + std::to_string(number) + " of " + one_line(path) +
                                        " is invalid; write [PROFILE], and NAME = VALUE below it");
    }
    boost::to_lower(key, std::locale::classic());
    (*found)[key] = aws_value_of(key, line.substr(equals + 1));
  }
  return found;
}

}  // namespace

Result<AwsProfile> read_aws_profile(const AwsHost& host) {
  const auto name = host.setting({"AWS_PROFILE", "AWS_DEFAULT_PROFILE"}, "default");
  const auto config_path = host.expanded(host.setting({"AWS_CONFIG_FILE"}, "~/.aws/config"));
  const auto keys_path =
      host.expanded(host.setting({"AWS_SHARED_CREDENTIALS_FILE"}, "~/.aws/credentials"));
  TRY_ASSIGN(const auto config, read_aws_section(host, config_path, name));
  TRY_ASSIGN(const auto keys, read_aws_section(host, keys_path, name));
  if (!config && !keys && name != "default") {
    return fail(Errc::bad_config,
                one_line("the AWS profile " + name + " is in neither " + config_path + " nor " +
                         keys_path + "; add it, or correct AWS_PROFILE"));
  }
  AwsProfile profile{one_line(name), keys.value_or(AwsSettings())};
  AwsSettings others = config.value_or(AwsSettings());
  // Keys in the config file come last, and never mix with those of the credentials file.
  if (!(profile["aws_access_key_id"] + profile["credential_process"]).empty() ||
      others.contains("credential_process")) {
    std::erase_if(others, [](const auto& setting) { return setting.first.starts_with("aws_"); });
  }
  profile.settings.merge(others);
  return profile;
}

std::vector<std::string> split_aws_command(std::string_view line) {
  std::vector<std::string> words;
  char quote = 0;
  bool is_in_word = false;
  for (std::size_t at = 0; at < line.size() && (is_in_word || line[at] != '#'); ++at) {
    const char c = line[at];
    if (quote == 0 && (c == ' ' || c == '\t')) {
      is_in_word = false;
      continue;
    }
    if (!std::exchange(is_in_word, true)) {
      words.emplace_back();
    }
    if (c == '\\' && quote != '\'' && at + 1 < line.size() &&
        (quote == 0 || line[at + 1] == '"' || line[at + 1] == '\\')) {
      words.back() += line[++at];
    } else if (quote == 0 ? c == '"' || c == '\'' : c == quote) {
      quote = quote == 0 ? c : '\0';
    } else {
      words.back() += c;
    }
  }
  return quote == 0 ? words : std::vector<std::string>();
}

}  // namespace dexlock
