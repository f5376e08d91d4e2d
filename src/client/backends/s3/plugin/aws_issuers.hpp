// Gets temporary credentials from a program or an endpoint. An error gives the cause and the
// remedy, and the caller adds the name of the source.
//
// Never does: quote a reply or a program's output, or use a proxy for a metadata endpoint.
// Threads:    any. The functions block.
#pragma once

#include <string_view>

#include "client/backends/s3/plugin/aws_sources.hpp"

namespace dexlock {

struct AwsWebIdentity {
  std::string token_file;
  std::string role;
  std::string session;
  std::string region;
  std::string endpoint;  // If this is empty, Amazon's endpoint for the region is used.
};

Result<AwsCredentials> aws_process_credentials(const AwsHost& host, const std::string& command);
Result<AwsCredentials> aws_web_credentials(const AwsHost& host, const AwsWebIdentity& identity);
Result<AwsCredentials> aws_container_credentials(const AwsHost& host);
Result<AwsCredentials> aws_instance_credentials(const AwsHost& host, std::string endpoint);

// Returns true if the text has only ASCII letters, digits and the characters in `others`.
[[nodiscard]] bool is_aws_word(std::string_view text, std::string_view others);

}  // namespace dexlock
