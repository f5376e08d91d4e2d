// Reads the selected profile from the shared config and credentials files of the AWS tools.
//
// Never does: quote a file's contents in an error.
// Threads:    any.
#pragma once

#include <string_view>

#include "client/backends/s3/plugin/aws_host.hpp"

namespace dexlock {

struct AwsProfile {
  std::string name;
  AwsSettings settings{};

  // Returns an empty text if the profile has no such setting.
  std::string operator[](const char* key) const {
    return settings.contains(key) ? settings.at(key) : "";
  }
};

// Only the default profile may be missing.
[[nodiscard]] Result<AwsProfile> read_aws_profile(const AwsHost& host);
// Splits a command as a shell does, but expands nothing. An open quote gives no words.
[[nodiscard]] std::vector<std::string> split_aws_command(std::string_view line);
[[nodiscard]] std::string aws_home_path(const AwsHost& host, const std::string& path);
[[nodiscard]] std::string aws_trimmed(std::string_view text);
// Makes a name or a path safe for a one-line message.
[[nodiscard]] std::string aws_shown(std::string text);

}  // namespace dexlock
