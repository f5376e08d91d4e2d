// Sends signed requests to one bucket. It repeats a write only after a status which proves that the
// server has not executed it: 429, a wrong region, or rejected credentials.
//
// Threads: the event loop's. No handler is called from inside a call.
#pragma once

#include <list>

#include "client/backends/cas/rules/store.hpp"
#include "client/backends/s3/plugin/aws_login.hpp"
#include "client/backends/s3/plugin/s3_request.hpp"
#include "net/http/http_connection.hpp"

namespace dexlock {

class S3Api {
 public:
  using Handler = std::function<void(const Result<HttpResponse>&)>;

  S3Api(S3Address address, const CasStoreOptions& options, PluginLoop& loop);

  void call(S3Request request, Handler handler) {
    send(std::make_shared<Call>(Call{std::move(request), std::move(handler)}));
  }
  void expect_calls(std::size_t concurrent) { pool_.connect_ahead(concurrent); }
  [[nodiscard]] const S3Address& address() const { return address_; }
  // Describes a response that the caller has no use for.
  [[nodiscard]] Error error_of(const HttpResponse& response) const;
  [[nodiscard]] bool awaits_credentials() const { return !waiting_.empty(); }
  [[nodiscard]] std::string why_waiting() const;

 private:
  struct Call {
    S3Request request;
    Handler handler;
    std::string region{};
    int attempts = 0;
  };
  using CallPtr = std::shared_ptr<Call>;
  struct Access {
    AwsCredentialsPtr credentials;
    std::string region;
    HttpRoutePtr route;
  };

  void send(const CallPtr& call);
  void sign_and_send(const CallPtr& call);
  void on_refusal(const CallPtr& call, const HttpResponse& response);
  void load();
  void on_loaded(const Result<Access>& loaded);

  const S3Address address_;
  PluginLoop& loop_;
  AwsLogin& login_;
  std::string region_;  // This is empty unless the address or the server has named one.
  Access access_;
  bool is_loading_ = false;
  std::vector<CallPtr> waiting_;
  std::list<PluginLoop::Timer> pauses_;
  CallPool<HttpConnection> pool_;
  Alive alive_;
};

}  // namespace dexlock
