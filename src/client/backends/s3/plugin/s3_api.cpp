#include "client/backends/s3/plugin/s3_api.hpp"

#include <utility>

#include "client/backends/s3/plugin/s3_response.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kS3ConnectionsMax = 32;
constexpr int kS3AttemptsMax = 3;
// A longer pause would look like an unresponsive server, and could cost a holder its lock.
constexpr std::chrono::seconds kS3PauseMax{2};

// It is never destroyed, because a thread may still be refreshing it when the program exits.
AwsLogin& shared_aws_login(const CasStoreOptions& options) {
  static auto* const login = new AwsLogin(real_aws_host(options));
  return *login;
}

}  // namespace

S3Api::S3Api(S3Address address, const CasStoreOptions& options, PluginLoop& loop)
    : address_(std::move(address)),
      loop_(loop),
      login_(shared_aws_login(options)),
      region_(address_.region),
      pool_(loop, {.connections = kS3ConnectionsMax}, [this](ConnectionEvents events) {
        return std::make_shared<HttpConnection>(loop_, access_.route, std::move(events));
      }) {}

Error S3Api::error_of(const HttpResponse& response) const {
  return s3_error(response, *access_.credentials);
}

std::string S3Api::why_waiting() const {
  if (awaits_credentials()) {
    return "the AWS credentials were not ready in time; check that their source answers, and that "
           "it is not waiting for a login";
  }
  const HttpRoutePtr& route = access_.route;
  return route && route->proxy
             ? "no answer in time from " + route->title + "; " + route->proxy->remedy
             : "";
}

// Credentials that are merely due are still used while their successors are loaded.
void S3Api::send(const CallPtr& call) {
  const AwsCredentialsPtr credentials = login_.current();
  const bool is_ready =
      credentials && access_.route && (region_.empty() || region_ == access_.region);
  if (!is_ready || login_.is_due()) {
    load();
  }
  if (is_ready) {
    access_.credentials = credentials;
    sign_and_send(call);
  } else {
    waiting_.push_back(call);
  }
}

void S3Api::sign_and_send(const CallPtr& call) {
  call->region = access_.region;
  pool_.call(signed_s3_message(call->request, *access_.route, access_.region, *access_.credentials,
                               std::time(nullptr)),
             [this, call](const Result<HttpResponse>& response) {
               response && response->status >= 300 && ++call->attempts < kS3AttemptsMax
                   ? on_refusal(call, *response)
                   : call->handler(response);
             });
}

void S3Api::on_refusal(const CallPtr& call, const HttpResponse& response) {
  const std::string region = s3_expected_region(response);
  if (region != call->region && may_use_s3_region(address_, region)) {
    region_ = region;
    send(call);
  } else if (s3_rejects_credentials(response) && call->attempts == 1) {
    login_.note_rejected();
    waiting_.push_back(call);
    load();
  } else if (response.status == 429 || (response.status == 503 && call->request.method == "GET")) {
    const auto pause = pauses_.emplace(pauses_.end());
    *pause = loop_.after(std::min(response.retry_after, kS3PauseMax), [this, call, pause] {
      send(call);
      pauses_.erase(pause);
    });
  } else {
    call->handler(response);
  }
}

void S3Api::load() {
  if (std::exchange(is_loading_, true)) {
    return;
  }
  const auto work = [login = &login_, address = address_, region = region_,
                     old = access_]() -> Result<Access> {
    Access next = old;
    TRY_ASSIGN(next.credentials, login->refresh());
    const std::string& usual = next.credentials->region;
    next.region = !region.empty()                     ? region
                  : may_use_s3_region(address, usual) ? usual
                                                      : "us-east-1";
    if (next.region != old.region) {
      TRY_ASSIGN(HttpRoute route, make_aws_route(s3_bucket_url(address, next.region), true));
      next.route = std::make_shared<HttpRoute>(std::move(route));
    }
    return next;
  };
  loop_.in_background([work, then = alive_.only([this](const Result<Access>& loaded) {
    on_loaded(loaded);
  })] { return [then = then, loaded = work()]() mutable { then(loaded); }; });
}

void S3Api::on_loaded(const Result<Access>& loaded) {
  is_loading_ = false;
  if (loaded && std::exchange(access_, *loaded).route != loaded->route) {
    pool_.renew_connections();
  }
  for (const CallPtr& call : std::exchange(waiting_, {})) {
    loaded ? sign_and_send(call) : call->handler(std::unexpected(loaded.error()));
  }
}

}  // namespace dexlock
