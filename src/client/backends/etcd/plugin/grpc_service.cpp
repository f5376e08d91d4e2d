// The plugin: EtcdService over gRPC. Each endpoint is a channel of its own, so that the caller
// decides where a call goes.
//
// Threads: as EtcdService.
#include <etcd.pb.h>

#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "client/backends/etcd/plugin/etcd_stream.hpp"
#include "client/backends/etcd/plugin/grpc_channel.hpp"
#include "client/backends/etcd/rules/service.hpp"
#include "net/plugin_loop.hpp"
#include "net/tls/openssl_tls.hpp"

namespace dexlock {
namespace {

namespace pb = etcdserverpb;
using Kind = EtcdTrouble::Kind;

bool says(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

// Users or their rights were changed since it has signed in; or there were none before.
bool must_sign_in_again(const std::string& text) {
  return says(text, "revision of auth store is old") || says(text, "revision in header is old") ||
         says(text, "user name is empty");
}

// etcd's grpc-proxy forwards the text of an error, but replaces its code with "unknown".
GrpcCode original_code(const GrpcStatus& status) {
  constexpr std::pair<std::string_view, GrpcCode> kCodes[] = {
      {"etcdserver: permission denied", GrpcCode::permission_denied},
      {"etcdserver: invalid auth token", GrpcCode::unauthenticated},
      {"etcdserver: authentication failed", GrpcCode::invalid_argument},
      {"etcdserver: mvcc: database space exceeded", GrpcCode::resource_exhausted},
      {"etcdserver: requested lease not found", GrpcCode::not_found},
      {"etcdserver: too many operations in txn request", GrpcCode::invalid_argument},
      {"etcdserver: request is too large", GrpcCode::invalid_argument},
      {"etcdserver: too large lease TTL", GrpcCode::out_of_range}};
  for (const auto& [text, code] : kCodes) {
    if (status.code == GrpcCode::unknown && says(status.text, text)) {
      return code;
    }
  }
  return status.code;
}

Kind kind_of(const GrpcStatus& status) {
  if (status.is_certificate_error) {
    return Kind::untrusted;
  }
  if (must_sign_in_again(status.text)) {
    return Kind::signed_out;
  }
  switch (original_code(status)) {
    case GrpcCode::permission_denied:
      return Kind::denied;
    case GrpcCode::unauthenticated:
      return Kind::signed_out;
    case GrpcCode::resource_exhausted:
      return says(status.text, "space") ? Kind::full : Kind::unknown;
    case GrpcCode::invalid_argument:
      return says(status.text, "authentication failed") ? Kind::denied : Kind::refused;
    case GrpcCode::not_found:
      return says(status.text, "lease not found") ? Kind::no_lease : Kind::refused;
    case GrpcCode::unimplemented:
    case GrpcCode::failed_precondition:
    case GrpcCode::out_of_range:
      return Kind::refused;
    default:
      return Kind::unknown;
  }
}

void fill(const EtcdRange& range, bool local, pb::RequestOp* op) {
  pb::RangeRequest* out = op->mutable_request_range();
  out->set_key(range.key);
  out->set_range_end(range.end);
  out->set_limit(range.limit);
  out->set_keys_only(range.keys_only);
  out->set_serializable(local);
}

pb::TxnRequest request_of(const EtcdTxn& txn) {
  pb::TxnRequest request;
  for (const EtcdCompare& compare : txn.compares) {
    pb::Compare* out = request.add_compare();
    out->set_key(compare.key);
    if (compare.present) {
      out->set_target(pb::Compare::CREATE);
      out->set_result(pb::Compare::GREATER);
      out->set_create_revision(0);
      continue;
    }
    out->set_target(pb::Compare::MOD);
    out->set_range_end(compare.end);
    out->set_result(compare.end.empty() ? pb::Compare::EQUAL : pb::Compare::LESS);
    out->set_mod_revision(compare.end.empty() ? compare.revision : compare.revision + 1);
  }
  for (const EtcdPut& put : txn.puts) {
    pb::PutRequest* out = request.add_success()->mutable_request_put();
    out->set_key(put.key);
    out->set_value(put.value);
    out->set_lease(put.lease);
  }
  for (const EtcdDelete& one : txn.deletes) {
    pb::DeleteRangeRequest* out = request.add_success()->mutable_request_delete_range();
    out->set_key(one.key);
    out->set_range_end(one.end);
  }
  for (const EtcdRange& range : txn.ranges) {
    fill(range, txn.serializable_from != 0, request.add_success());
  }
  for (const EtcdRange& range : txn.else_ranges.empty() ? txn.ranges : txn.else_ranges) {
    fill(range, txn.serializable_from != 0, request.add_failure());
  }
  return request;
}

EtcdOutcome outcome_of(pb::TxnResponse& response) {
  EtcdOutcome outcome{.succeeded = response.succeeded(),
                      .cluster = response.header().cluster_id(),
                      .revision = response.header().revision(),
                      .ranges = {}};
  for (pb::ResponseOp& op : *response.mutable_responses()) {
    if (op.has_response_range()) {
      auto& kvs = outcome.ranges.emplace_back();
      for (pb::KeyValue& kv : *op.mutable_response_range()->mutable_kvs()) {
        kvs.push_back({std::move(*kv.mutable_key()), std::move(*kv.mutable_value()),
                       kv.mod_revision(), kv.create_revision()});
      }
    }
  }
  return outcome;
}

class GrpcService final : public EtcdService {
 public:
  GrpcService(const Options& options, std::shared_ptr<PluginLoop> loop) : loop_(std::move(loop)) {
    TlsContext tls;
    if (options.tls) {
      auto made = make_openssl_http2(options.certificate, options.key, options.authority);
      tls = made.value_or(nullptr);
      unusable_ = made ? nullptr : std::make_shared<const std::string>(made.error().text);
    }
    for (const std::string& endpoint : options.endpoints) {
      channels_.push_back(std::make_unique<GrpcChannel>(loop_, endpoint, tls));
    }
  }

  void transact(std::size_t endpoint, const EtcdTxn& txn,
                EtcdHandler<EtcdOutcome> handler) override {
    call<pb::TxnResponse, EtcdOutcome>(endpoint, "/etcdserverpb.KV/Txn", request_of(txn),
                                       std::move(handler), outcome_of);
  }

  void grant(std::size_t endpoint, std::int64_t id, std::int64_t seconds,
             EtcdHandler<std::int64_t> handler) override {
    pb::LeaseGrantRequest request;
    request.set_ttl(seconds);
    request.set_id(id);
    call<pb::LeaseGrantResponse, std::int64_t>(
        endpoint, "/etcdserverpb.Lease/LeaseGrant", request,
        [id, handler = std::move(handler)](std::expected<std::int64_t, EtcdTrouble> got) {
          const bool is_there = !got && id != 0 && says(got.error().text, "lease already exists");
          handler(is_there ? id : std::move(got));
        },
        [](pb::LeaseGrantResponse& got) -> std::expected<std::int64_t, EtcdTrouble> {
          if (!got.error().empty()) {
            return std::unexpected(EtcdTrouble{Kind::refused, got.error()});
          }
          return got.id();
        });
  }

  void sign_in(std::size_t endpoint, const std::string& user, const std::string& password,
               EtcdHandler<std::string> handler) override {
    pb::AuthenticateRequest request;
    request.set_name(user);
    request.set_password(password);
    call<pb::AuthenticateResponse, std::string>(
        endpoint, "/etcdserverpb.Auth/Authenticate", request,
        [handler = std::move(handler)](std::expected<std::string, EtcdTrouble> got) {
          const bool open_to_all = !got && says(got.error().text, "authentication is not enabled");
          handler(open_to_all ? std::string() : std::move(got));
        },
        [](pb::AuthenticateResponse& got) -> std::expected<std::string, EtcdTrouble> {
          if (got.token().empty() || !GrpcSession::is_field_value(got.token())) {
            return std::unexpected(
                EtcdTrouble{Kind::refused, "etcd returned an unusable authentication token"});
          }
          return got.token();
        });
  }

  void use_token(const std::string& token) override {
    if (token.empty()) {
      fields_.erase("token");
    } else {
      fields_["token"] = token;
    }
  }

  void status(std::size_t endpoint, EtcdHandler<EtcdStatus> handler) override {
    call<pb::StatusResponse, EtcdStatus>(
        endpoint, "/etcdserverpb.Maintenance/Status", pb::StatusRequest(), std::move(handler),
        [](pb::StatusResponse& got) {
          return EtcdStatus{.version = got.version(),
                            .bytes = got.dbsize(),
                            .alarms = {got.errors().begin(), got.errors().end()},
                            .cluster = got.header().cluster_id()};
        });
  }

  void replace_connection(std::size_t endpoint, Reason reason) override {
    GrpcChannel& channel = *channels_.at(endpoint);
    reason == Reason::silence ? channel.avoid_silent_connections() : channel.retire_connections();
  }

  std::unique_ptr<EtcdStream> open_stream(std::size_t endpoint,
                                          std::function<void(EtcdNews)> handler) override {
    return open_etcd_stream(*channels_.at(endpoint), fields_, std::move(handler));
  }

 private:
  template <class Response, class T>
  void call(std::size_t endpoint, const char* method, const google::protobuf::MessageLite& request,
            EtcdHandler<T> handler,
            std::function<std::expected<T, EtcdTrouble>(Response&)> result) {
    if (unusable_) {
      loop_->soon([alive = std::weak_ptr(unusable_), handler = std::move(handler)] {
        if (const auto why = alive.lock()) {
          handler(std::unexpected(EtcdTrouble{Kind::untrusted, *why}));
        }
      });
      return;
    }
    const auto answer = std::make_shared<std::optional<Response>>();
    channels_.at(endpoint)->start(
        {.method = method, .message = request.SerializeAsString(), .fields = fields_},
        {.on_message =
             [answer](std::string_view message) {
               const auto size = static_cast<int>(message.size());
               if (!answer->emplace().ParseFromArray(message.data(), size)) {
                 answer->reset();
               }
             },
         .on_end =
             [answer, handler = std::move(handler),
              result = std::move(result)](const GrpcStatus& status) {
               if (status.code != GrpcCode::ok) {
                 handler(std::unexpected(EtcdTrouble{kind_of(status), status.text}));
               } else if (!*answer) {
                 handler(std::unexpected(EtcdTrouble{Kind::unknown, "invalid response"}));
               } else {
                 handler(result(**answer));
               }
             }});
  }

  std::shared_ptr<PluginLoop> loop_;
  std::vector<std::unique_ptr<GrpcChannel>> channels_;
  // Of each header.
  std::map<std::string, std::string> fields_{
      {"hasleader", "true"}};                    // else a follower alone would let it wait
  std::shared_ptr<const std::string> unusable_;  // why nothing can be asked
};

}  // namespace
}  // namespace dexlock

extern "C" {

__attribute__((visibility("default"))) const char* dexlock_plugin_version() {
  return DEXLOCK_VERSION;
}

__attribute__((visibility("default"))) void dexlock_etcd_make(
    const dexlock::EtcdService::Options& options, const std::shared_ptr<dexlock::PluginLoop>& loop,
    std::unique_ptr<dexlock::EtcdService>& made) {
  made = std::make_unique<dexlock::GrpcService>(options, loop);
}
}
