// Finds credentials where the AWS tools do. Only the first configured source is used.
//
// Never does: put a secret, or the output of a program or an endpoint, into an error, or use a
//             proxy for a metadata endpoint.
// Threads:    any. The function blocks.
#pragma once

#include "client/backends/s3/plugin/aws_host.hpp"

namespace dexlock {

// The keys, the token and the region are safe to put into an HTTP header.
struct AwsCredentials {
  std::string key_id{};
  std::string secret{};
  std::string token{};
  std::optional<std::time_t> expires_at{};
  std::string region{};  // This is us-east-1 unless a variable or the profile names another.
  std::string origin{};  // Messages use it after "the credentials from".
  bool is_from_file = false;
};

// A refresh passes the `origin` of the previous credentials, and fails if that source is gone.
[[nodiscard]] Result<AwsCredentials> load_aws_credentials(const AwsHost& host,
                                                          const std::string& origin = {});

}  // namespace dexlock
