// Requests to the API server. This class keeps the credentials current, and repeats a request only
// after a status which proves that the server has not executed it.
//
// Threads: the event loop's. No handler is called from inside a call, except that of with_access.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/backends/kubernetes/plugin/json_path.hpp"
#include "client/backends/kubernetes/plugin/kube_login.hpp"
#include "net/http/http_connection.hpp"

namespace dexlock {

struct KubeRequest {
  std::string method;
  std::string path;
  std::string body = {};
  bool is_for_leases = true;  // The path is appended to that of the namespace's Leases.
};

struct KubeReply {
  unsigned status = 0;
  nlohmann::json body;
  bool may_pass = false;  // The status is 401, but the credentials have worked recently.
};

class KubeApi {
 public:
  using Handler = std::function<void(const Result<KubeReply>&)>;

  KubeApi(const CasStoreOptions& options, PluginLoop& loop);

  void call(KubeRequest request, Handler handler);
  // A holder waits only briefly after status 429, because it has to renew its locks.
  void set_holding(bool is_holding);
  [[nodiscard]] std::string why_waiting() const;
  [[nodiscard]] bool awaits_credentials() const { return !waiting_.empty(); }
  // Describes a reply that the caller has no use for.
  [[nodiscard]] Error error_of(const Result<KubeReply>& reply) const;

  // After a success, access() and message_of() may be called.
  void with_access(std::function<void(const Result<void>&)> handler);
  [[nodiscard]] const KubeAccessPtr& access() const { return access_; }
  [[nodiscard]] std::string message_of(const KubeRequest& request) const;

 private:
  using Clock = std::chrono::steady_clock;
  struct Call {
    KubeRequest request;
    Handler handler;
    Clock::time_point until;  // It does not wait for a pause that ends later than this.
    bool has_reconnected = false;
    bool has_reloaded = false;
    bool has_probed = false;
  };

  void send(const std::shared_ptr<Call>& call);
  void on_response(const std::shared_ptr<Call>& call, const KubeAccessPtr& used,
                   const HttpResponse& response);
  void hold_back(const std::shared_ptr<Call>& call);
  void release_paused();
  void on_rejected(const std::shared_ptr<Call>& call, const KubeAccessPtr& used);
  void confirm_refusal(const std::shared_ptr<Call>& call, const KubeReply& refusal);
  void reload();
  void on_loaded(const Result<KubeAccessPtr>& loaded);
  void release_waiting(const Result<void>& result);

  PluginLoop& loop_;
  const std::shared_ptr<KubeLogin> login_;
  const KubeLogin::RunProgram run_program_;
  KubeAccessPtr access_;
  Clock::time_point reload_at_;
  bool is_usable_ = false;  // The server has not rejected access_.
  bool is_loading_ = false;
  std::vector<std::function<void(const Result<void>&)>> waiting_;
  bool is_holding_ = false;
  Clock::time_point paused_until_;
  std::vector<std::shared_ptr<Call>> paused_;
  PluginLoop::Timer pause_check_;
  CallPool<HttpConnection> pool_;
  Alive alive_;
};

}  // namespace dexlock
