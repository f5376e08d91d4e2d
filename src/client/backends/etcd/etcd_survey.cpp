#include "client/backends/etcd/etcd_survey.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <utility>

#include "client/backends/etcd/etcd_trouble.hpp"
#include "client/backends/etcd/rules/etcd_group.hpp"

namespace dexlock {
namespace {

class EtcdSurvey : public std::enable_shared_from_this<EtcdSurvey> {
 public:
  EtcdSurvey(EtcdCalls& calls, EtcdSurveyHandler handler)
      : calls_(calls), handler_(std::move(handler)) {}

  void start(const std::vector<std::string>& names) {
    for (const std::string& name : names) {
      const std::size_t at = endpoints_.size();
      endpoints_.push_back({.name = name});
      endpoints_.back().trouble = "no answer in time";
      calls_.status(
          at, [self = shared_from_this(), at](const auto& status) { self->on_status(at, status); });
    }
    extend_wait();
  }

 private:
  void extend_wait() {
    ++waits_;
    calls_.later(
        [self = shared_from_this()] {
          --self->waits_;
          self->report();
        },
        kEtcdCallLimit + calls_.delay());
  }

  void on_status(std::size_t at, const std::expected<EtcdStatus, EtcdTrouble>& status) {
    if (status) {
      EtcdEndpoint& endpoint = endpoints_[at];
      endpoint.version = printable(status->version);
      endpoint.bytes = static_cast<std::uint64_t>(std::max<std::int64_t>(status->bytes, 0));
      std::ranges::transform(status->alarms, std::back_inserter(endpoint.alarms), printable);
      on_cluster(at, status->cluster);
    } else if (status.error().kind == EtcdTrouble::Kind::denied ||
               status.error().kind == EtcdTrouble::Kind::signed_out) {
      // Some versions report their status only to users with the root role.
      calls_.cluster_at(
          at, [self = shared_from_this(), at](const auto& id) { self->on_cluster(at, id); });
      extend_wait();
    } else {
      on_cluster(at, std::unexpected(status.error()));
    }
  }

  void on_cluster(std::size_t at, const std::expected<std::uint64_t, EtcdTrouble>& id) {
    endpoints_[at].cluster = id ? cluster_text(*id) : "";
    endpoints_[at].trouble = id ? "" : printable(id.error().text);
    ++finished_;
    report();
  }

  void report() {
    const bool is_complete = finished_ == endpoints_.size();
    if (handler_ && (is_complete || waits_ == 0) &&
        (handler_(endpoints_, is_complete) || is_complete)) {
      handler_ = nullptr;
    }
  }

  EtcdCalls& calls_;
  EtcdSurveyHandler handler_;
  std::vector<EtcdEndpoint> endpoints_;
  std::size_t finished_ = 0;
  std::size_t waits_ = 0;
};

}  // namespace

void survey_etcd_endpoints(EtcdCalls& calls, const std::vector<std::string>& names,
                           EtcdSurveyHandler handler) {
  std::make_shared<EtcdSurvey>(calls, std::move(handler))->start(names);
}

}  // namespace dexlock
