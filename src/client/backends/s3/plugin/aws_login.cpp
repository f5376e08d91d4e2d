#include "client/backends/s3/plugin/aws_login.hpp"

#include <algorithm>

namespace dexlock {
namespace {

// These are seconds. Instance metadata has new credentials five minutes before the old ones expire.
constexpr std::time_t kAwsHeadStart = 300;
constexpr std::time_t kAwsRecheck = 10;
constexpr std::time_t kAwsPauseMax = 86'400;

// A source may return the same credentials again, so the pauses halve as their expiry approaches.
std::time_t aws_refresh_pause(const AwsCredentials& credentials, std::time_t now) {
  if (!credentials.expires_at) {
    return credentials.is_from_file ? kAwsRecheck : kAwsPauseMax;
  }
  const std::time_t left = *credentials.expires_at - now;
  return std::clamp<std::time_t>(std::max(left - kAwsHeadStart, left / 2), 1, kAwsPauseMax);
}

}  // namespace

AwsCredentialsPtr AwsLogin::current() const {
  const std::scoped_lock lock(mutex_);
  return current_ && current_->expires_at && current_->expires_at <= host_.now() ? nullptr
                                                                                 : current_;
}

bool AwsLogin::is_due() const {
  const std::scoped_lock lock(mutex_);
  const std::time_t passed = host_.now() - tried_at_;
  return passed < 0 || passed >= pause_;
}

void AwsLogin::note_rejected() {
  const std::scoped_lock lock(mutex_);
  pause_ = 1;
}

Result<AwsCredentialsPtr> AwsLogin::refresh() {
  const std::scoped_lock loading(loading_);
  if (is_due()) {
    auto loaded = load_aws_credentials(host_, origin_);
    const std::scoped_lock lock(mutex_);
    tried_at_ = host_.now();
    if (loaded) {
      origin_ = loaded->origin;
      failure_.reset();
      if (current_) {
        loaded->region = current_->region;  // Editing a profile must not redirect a holder.
      }
      current_ = std::make_shared<const AwsCredentials>(std::move(*loaded));
      pause_ = aws_refresh_pause(*current_, tried_at_);
    } else {
      failure_ = loaded.error();
      pause_ = current_ ? std::min(aws_refresh_pause(*current_, tried_at_), kAwsRecheck) : 1;
    }
  }
  if (auto valid = current()) {
    return valid;
  }
  return std::unexpected(
      failure_.value_or(Error{Errc::no_quorum, "the AWS credentials just expired; try again"}));
}

}  // namespace dexlock
