#include "client/backends/s3/plugin/aws_profile.hpp"

#include <algorithm>
#include <utility>

#include "base/try.hpp"

namespace dexlock {
namespace {

// Removes a trailing comment, and the quotes around a value.
std::string plain_aws_value(std::string_view text) {
  const std::string value = aws_trimmed(text.substr(
      0, std::min({text.find(" #"), text.find("\t#"), text.find(" ;"), text.find("\t;")})));
  const bool is_quoted =
      value.size() > 1 && value[0] == value.back() && (value[0] == '"' || value[0] == '\'');
  return is_quoted ? value.substr(1, value.size() - 2) : value;
}

bool names_aws_profile(std::string_view header, const std::string& name) {
  const std::string title = aws_trimmed(header.substr(1, header.find(']') - 1));
  const bool has_prefix = title.starts_with("profile ") || title.starts_with("profile\t");
  return plain_aws_value(title.substr(has_prefix ? 8 : 0)) == name;
}

// Returns no value if the file does not have the profile.
Result<std::optional<AwsSettings>> read_aws_section(const AwsHost& host, const std::string& path,
                                                    const std::string& name) {
  TRY_ASSIGN(const auto file, host.read_file(path));
  std::string_view rest = file ? std::string_view(*file) : "";
  if (rest.contains('\0')) {
    return fail(Errc::bad_config, aws_shown(path) + " is UTF-16 or binary; save it as UTF-8");
  }
  std::optional<AwsSettings> found;
  std::optional<bool> is_selected;
  std::size_t nested_after = std::string::npos;  // A key without a value starts a nested block.
  for (int number = 1; !rest.empty(); ++number) {
    const std::string_view raw = rest.substr(0, rest.find_first_of("\r\n"));
    rest.remove_prefix(raw.size());
    rest.remove_prefix(rest.starts_with("\r\n") ? 2 : std::min<std::size_t>(rest.size(), 1));
    const std::string line = aws_trimmed(raw);
    const auto indent = raw.find_first_not_of(" \t");
    if (line.starts_with('[') && line.contains(']')) {
      is_selected = names_aws_profile(line, name);
      nested_after = std::string::npos;
      if (*is_selected && !found) {
        found.emplace();
      }
      continue;
    }
    if (line.empty() || line[0] == '#' || line[0] == ';' || indent > nested_after ||
        (is_selected == false && line[0] != '[')) {
      continue;
    }
    const auto equals = line.find_first_of("=:");
    std::string key = aws_trimmed(line.substr(0, equals));
    if (!found || equals == std::string::npos || key.find_first_of("[ ") != std::string::npos) {
      return fail(Errc::bad_config, "line " + std::to_string(number) + " of " + aws_shown(path) +
                                        " is invalid; write [PROFILE], and NAME = VALUE below it");
    }
    std::ranges::transform(key, key.begin(), [](char c) {
      return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    });
    const std::string text = line.substr(equals + 1);
    (*found)[key] = key == "credential_process" ? aws_trimmed(text) : plain_aws_value(text);
    nested_after = (*found)[key].empty() ? indent : std::string::npos;
  }
  return found;
}

}  // namespace

Result<AwsProfile> read_aws_profile(const AwsHost& host) {
  const auto variable_or = [&host](const char* name, const std::string& fallback) {
    return host.variable(name).empty() ? fallback : host.variable(name);
  };
  const auto name = variable_or("AWS_PROFILE", variable_or("AWS_DEFAULT_PROFILE", "default"));
  const auto config_path = aws_home_path(host, variable_or("AWS_CONFIG_FILE", "~/.aws/config"));
  const auto keys_path =
      aws_home_path(host, variable_or("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"));
  TRY_ASSIGN(const auto config, read_aws_section(host, config_path, name));
  TRY_ASSIGN(const auto keys, read_aws_section(host, keys_path, name));
  if (!config && !keys && name != "default") {
    return fail(Errc::bad_config,
                aws_shown("the AWS profile " + name + " is in neither " + config_path + " nor " +
                          keys_path + "; add it, or correct AWS_PROFILE"));
  }
  AwsProfile profile{aws_shown(name), keys.value_or(AwsSettings())};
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

std::string aws_home_path(const AwsHost& host, const std::string& path) {
  return path.starts_with("~/") ? host.variable("HOME") + path.substr(1) : path;
}

// Byte-order marks and no-break spaces come with text that was pasted or saved on Windows.
std::string aws_trimmed(std::string_view text) {
  for (std::size_t before = 0; std::exchange(before, text.size()) != text.size();) {
    for (const std::string_view space : {" ", "\t", "\r", "\n", "\xc2\xa0", "\xef\xbb\xbf"}) {
      text.remove_prefix(text.starts_with(space) ? space.size() : 0);
      text.remove_suffix(text.ends_with(space) ? space.size() : 0);
    }
  }
  return std::string(text);
}

std::string aws_shown(std::string text) {
  std::ranges::replace_if(
      text, [](unsigned char c) { return c < ' ' || c == 127; }, '?');
  return text;
}

}  // namespace dexlock
