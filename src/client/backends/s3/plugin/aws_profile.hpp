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

  // An empty setting counts as missing.
  [[nodiscard]] std::string get(const char* key, const std::string& fallback) const {
    return settings.contains(key) && !settings.at(key).empty() ? settings.at(key) : fallback;
  }
  std::string operator[](const char* key) const { return get(key, ""); }
};

// Only the default profile may be missing.
[[nodiscard]] Result<AwsProfile> read_aws_profile(const AwsHost& host);
// Splits a command as a shell does, but expands nothing. An open quote gives no words.
[[nodiscard]] std::vector<std::string> split_aws_command(std::string_view line);

}  // namespace dexlock
