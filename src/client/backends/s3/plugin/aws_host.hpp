// Everything outside the process that AWS credentials can come from. Tests replace the functions.
//
// Threads: the functions may block, and are called from any thread.
#pragma once

#include <chrono>
#include <ctime>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "client/backends/cas/rules/store.hpp"
#include "net/http/http_connection.hpp"
#include "net/http/login_settings.hpp"

namespace dexlock {

using AwsSettings = std::map<std::string, std::string>;

// A request that is not signed, and whose redirections are not followed.
struct AwsRequest {
  std::string method = "GET";
  std::string url{};
  AwsSettings headers{};
  std::string body{};
  bool may_use_proxy = false;
  std::chrono::seconds timeout{5};
};

struct AwsHost {
  using Words = std::vector<std::string>;
  std::function<Result<HttpResponse>(const AwsRequest&)> fetch{};
  std::function<Result<std::string>(const Words& command, const Words& settings)> run_program{};
  // An unset variable and a missing file are empty.
  std::function<std::string(const char*)> variable{};
  std::function<Result<std::string>(const std::string&)> read_file{};
  std::function<std::time_t()> now = [] { return std::time(nullptr); };

  // Returns the first of the variables that is set, or else `fallback`.
  [[nodiscard]] std::string setting(std::initializer_list<const char*> names,
                                    const std::string& fallback = {}) const {
    for (const char* name : names) {
      if (std::string value = trimmed_setting(variable(name)); !value.empty()) {
        return value;
      }
    }
    return fallback;
  }
  [[nodiscard]] std::string expanded(const std::string& path) const {
    return path.starts_with("~/") ? variable("HOME") + path.substr(1) : path;
  }
};

[[nodiscard]] AwsHost real_aws_host(const CasStoreOptions& options);
// Prepares connections to S3 or to an issuer of credentials, and applies AWS_CA_BUNDLE.
[[nodiscard]] Result<HttpRoute> make_aws_route(const std::string& url, bool may_use_proxy);

}  // namespace dexlock
