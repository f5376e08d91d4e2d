#include "client/backends/etcd/plugin/etcd_stream.hpp"

#include <etcd.pb.h>

#include <map>
#include <optional>
#include <utility>

namespace dexlock {
namespace {

namespace pb = etcdserverpb;

// etcd's grpc-proxy ignores the ID in a request, and numbers the watches of a stream from 0. The
// same numbers are therefore requested, and translated to the caller's IDs.
struct Core {
  struct Watch {
    std::int64_t id = 0;
    std::string key;
  };
  std::map<std::int64_t, Watch> watches;  // The key is the number on the stream.
  std::map<std::int64_t, std::int64_t> numbers;
  std::int64_t next_number = 0;
  std::function<void(EtcdNews)> handler;  // none: nobody listens any more
  GrpcChannel::Started started;

  void tell(const EtcdNews& news) const {
    if (const auto to = handler) {  // it may end the stream
      to(news);
    }
  }

  void over() {
    tell({EtcdNews::Kind::over});
    handler = nullptr;
  }

  void on_message(std::string_view message) {
    pb::WatchResponse response;
    if (!response.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
      return;
    }
    const bool is_compacted = response.canceled() && response.compact_revision() > 0;
    if (!is_compacted && response.canceled() && !response.cancel_reason().empty()) {
      abandon();  // not permitted, or the user has been signed out
      return;
    }
    const auto watch = watches.find(response.watch_id());
    if (watch == watches.end()) {
      return;
    }
    const std::int64_t id = watch->second.id;
    if (is_compacted) {
      forget(id);
      tell({EtcdNews::Kind::missed, id});
    } else if (response.created()) {
      tell({.kind = EtcdNews::Kind::watching,
            .watch = id,
            .revision = response.header().revision()});
    } else if (response.events_size() > 0) {
      const pb::KeyValue& last = response.events(response.events_size() - 1).kv();
      last.key() != watch->second.key ? abandon()
                                      : tell({EtcdNews::Kind::changed, id, last.value(),
                                              last.mod_revision(), response.header().cluster_id()});
    }
  }

  void abandon() {
    GrpcChannel::cancel(started);
    over();
  }

  std::optional<std::int64_t> forget(std::int64_t id) {
    const auto entry = numbers.extract(id);
    if (!entry) {
      return std::nullopt;
    }
    watches.erase(entry.mapped());
    return entry.mapped();
  }
};

class GrpcStream final : public EtcdStream {
 public:
  explicit GrpcStream(std::shared_ptr<Core> core) : core_(std::move(core)) {}
  ~GrpcStream() override {
    core_->handler = nullptr;
    GrpcChannel::cancel(core_->started);
  }

  void watch(std::int64_t id, const std::string& key, std::int64_t from) override {
    const std::int64_t number = core_->numbers[id] = core_->next_number++;
    core_->watches[number] = {id, key};
    pb::WatchRequest request;
    request.mutable_create_request()->set_start_revision(from);
    request.mutable_create_request()->set_key(key);
    request.mutable_create_request()->set_watch_id(number);
    send(request);
  }

  void unwatch(std::int64_t id) override {
    if (const auto number = core_->forget(id)) {
      pb::WatchRequest request;
      request.mutable_cancel_request()->set_watch_id(*number);
      send(request);
    }
  }

 private:
  void send(const pb::WatchRequest& request) {
    GrpcChannel::send(core_->started, request.SerializeAsString());
  }

  std::shared_ptr<Core> core_;
};

}  // namespace

std::unique_ptr<EtcdStream> open_etcd_stream(GrpcChannel& channel,
                                             const std::map<std::string, std::string>& fields,
                                             std::function<void(EtcdNews)> handler) {
  auto core = std::make_shared<Core>();
  core->handler = std::move(handler);
  core->started =
      channel.start({.method = "/etcdserverpb.Watch/Watch", .message = {}, .fields = fields},
                    {.on_message = [core](std::string_view message) { core->on_message(message); },
                     .on_end = [core](const GrpcStatus&) { core->over(); }});
  return std::make_unique<GrpcStream>(core);
}

}  // namespace dexlock
