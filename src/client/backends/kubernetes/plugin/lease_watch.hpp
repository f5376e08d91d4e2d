// Watches the Leases that carry a mailbox's label, and starts again whenever the watch ends.
//
// Each watch begins with the server's cached state and not at a remembered version. An expired
// watch therefore needs no special treatment, and the listener rereads what it may have missed.
//
// Threads: the event loop's.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>

#include "client/backends/cas/rules/store.hpp"
#include "client/backends/kubernetes/plugin/kube_api.hpp"

namespace dexlock {

class LeaseWatch {
 public:
  LeaseWatch(PluginLoop& loop, KubeApi& api, const std::string& mailbox,
             CasStore::Listener listener);

 private:
  void connect();
  void request();
  void on_part(std::string_view part);
  void restart_after(std::chrono::milliseconds delay);

  PluginLoop& loop_;
  KubeApi& api_;
  const std::string label_;
  const CasStore::Listener listener_;
  std::unique_ptr<HttpConnection> connection_;
  std::string input_;
  bool is_listening_ = false;
  std::chrono::seconds start_limit_{4};  // This doubles whenever it was not enough.
  PluginLoop::Timer timer_;
  Alive attempt_;
};

}  // namespace dexlock
