// Everything outside the process that AWS credentials can come from. Tests replace the functions.
//
// Threads: the functions may block, and are called from any thread.
#pragma once

#include <chrono>
#include <ctime>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "dexlock/error.hpp"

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

struct AwsReply {
  int status = 0;
  std::string body;
};

struct AwsHost {
  using Words = std::vector<std::string>;
  std::function<Result<AwsReply>(const AwsRequest&)> fetch{};
  std::function<Result<std::string>(const Words& command, const Words& settings)> run_program{};
  // An unset variable is empty.
  std::function<std::string(const char*)> variable = own_variable;
  // A missing file is not an error.
  std::function<Result<std::optional<std::string>>(const std::string&)> read_file = own_file;
  std::function<std::time_t()> now = [] { return std::time(nullptr); };

  static std::string own_variable(const char* name);
  static Result<std::optional<std::string>> own_file(const std::string& path);
};

}  // namespace dexlock
