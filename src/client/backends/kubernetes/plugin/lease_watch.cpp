#include "client/backends/kubernetes/plugin/lease_watch.hpp"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "client/backends/kubernetes/plugin/lease_object.hpp"

namespace dexlock {
namespace {

// The server ends a watch after this time. If it does not, the connection is dead.
constexpr std::chrono::seconds kLeaseWatchLength{60};
constexpr std::chrono::milliseconds kLeaseWatchRenewal{100};
constexpr std::chrono::seconds kLeaseWatchRetry{1};
constexpr std::chrono::seconds kLeaseWatchRefusedRetry{5};
constexpr std::chrono::seconds kLeaseWatchStartMax{128};

}  // namespace

LeaseWatch::LeaseWatch(PluginLoop& loop, KubeApi& api, const std::string& mailbox,
                       CasStore::Listener listener)
    : loop_(loop), api_(api), label_(kLeaseWakePrefix + mailbox), listener_(std::move(listener)) {
  connect();
}

void LeaseWatch::connect() {
  connection_.reset();
  input_.clear();
  timer_ = loop_.after(start_limit_, [this] {
    start_limit_ = std::min(2 * start_limit_, kLeaseWatchStartMax);
    restart_after(kLeaseWatchRetry);
  });
  api_.with_access(attempt_.only([this](const Result<void>& ready) {
    if (!ready) {
      restart_after(kLeaseWatchRefusedRetry);
      return;
    }
    connection_ = std::make_unique<HttpConnection>(
        loop_, api_.access(),
        ConnectionEvents{attempt_.only([this] { request(); }),
                         attempt_.only([this](const Error&) { restart_after(kLeaseWatchRetry); })});
  }));
}

// After a refusal the waiters poll, and their requests renew rejected credentials.
void LeaseWatch::request() {
  const std::string query = "?watch=true&resourceVersion=0&labelSelector=" + label_ +
                            "&timeoutSeconds=" + std::to_string(kLeaseWatchLength.count());
  connection_->send(
      api_.message_of({"GET", query}), attempt_.only([this](const HttpResponse& response) {
        if (response.status == 200) {
          restart_after(kLeaseWatchRenewal);
        } else {
          restart_after(response.status == 403 ? kLeaseWatchRefusedRetry : response.retry_after);
        }
      }),
      attempt_.only([this](std::string_view part) { on_part(part); }));
}

void LeaseWatch::on_part(std::string_view part) {
  if (!std::exchange(is_listening_, true)) {
    timer_ = loop_.after(kLeaseWatchLength + start_limit_, [this] { restart_after({}); });
    listener_.on_listening(true);
  }
  input_ += part;
  for (std::size_t end = input_.find('\n'); end != std::string::npos; end = input_.find('\n')) {
    const auto event = nlohmann::json::parse(input_.substr(0, end), nullptr, false);
    input_.erase(0, end + 1);
    const std::string type = json_text_at(event, {"type"});
    if (type == "ERROR") {
      restart_after(kLeaseWatchRetry);
      return;
    }
    // The event for a deleted Lease or a removed label shows the earlier state.
    const nlohmann::json& metadata = json_at(event, {"object", "metadata"});
    const std::string value =
        type == "DELETED" ? "" : json_text_at(metadata, {"labels", label_.c_str()});
    std::uint64_t news = 0;
    std::from_chars(value.data(), value.data() + value.size(), news);
    if (const auto key = json_text_at(metadata, {"annotations", kLeaseKeyAnnotation});
        !key.empty()) {
      listener_.on_news(key, news);
    }
  }
}

void LeaseWatch::restart_after(std::chrono::milliseconds delay) {
  attempt_.forget();
  timer_ = loop_.after(delay, [this] { connect(); });
  if (std::exchange(is_listening_, false)) {
    listener_.on_listening(false);
  }
}

}  // namespace dexlock
