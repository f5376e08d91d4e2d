// Caches the credentials of a process, and decides when to refresh them.
//
// Threads: any. Only refresh() blocks, and the other calls never wait for it.
#pragma once

#include <memory>
#include <mutex>

#include "client/backends/s3/plugin/aws_sources.hpp"

namespace dexlock {

using AwsCredentialsPtr = std::shared_ptr<const AwsCredentials>;

class AwsLogin {
 public:
  explicit AwsLogin(AwsHost host) : host_(std::move(host)) {}

  // Returns null if there are no valid credentials. A request then has to wait for refresh().
  [[nodiscard]] AwsCredentialsPtr current() const;
  // Returns true if refresh() should run in the background.
  [[nodiscard]] bool is_due() const;
  // Loads credentials if that is due. It fails only if no valid credentials remain.
  Result<AwsCredentialsPtr> refresh();
  // Makes a refresh due, because the server has rejected the credentials.
  void note_rejected();

 private:
  const AwsHost host_;
  std::mutex loading_;  // Each mutex guards the members that follow it.
  std::string origin_;
  std::optional<Error> failure_;
  mutable std::mutex mutex_;
  AwsCredentialsPtr current_;
  std::time_t tried_at_ = 0;
  std::time_t pause_ = 0;
};

}  // namespace dexlock
