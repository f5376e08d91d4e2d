#include "client/backends/cas/timed_store.hpp"

#include <chrono>
#include <type_traits>
#include <utility>

#include "client/engine/connection_state.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {
namespace {

// This is below the engine's limit for a request, so the engine learns the cause.
constexpr std::chrono::seconds kUsualCasCallLimit{4};
// The delay of the latest write counts for this many times its length.
constexpr int kCasWriteMemory = 60;

}  // namespace

TimedCasStore::TimedCasStore(Runtime& runtime, CasClient& client, std::unique_ptr<CasStore> adapter,
                             Link::Handlers handlers)
    : runtime_(runtime),
      client_(client),
      handlers_(std::move(handlers)),
      watch_(runtime, handlers_, kUsualCasCallLimit,
             {Errc::no_quorum, "no answer in time; check the server and the network"}),
      adapter_(std::move(adapter)) {}

template <class T>
CasStore::Handler<T> TimedCasStore::timed(Handler<T> handler) {
  return [this, call = watch_.begin(), began = runtime_.steady_now(),
          handler = std::move(handler)](Result<T> result) {
    watch_.end(call, result || result.error().code != Errc::no_quorum);
    if constexpr (std::is_same_v<T, CasWritten>) {
      if (result) {
        client_.written_at = runtime_.steady_now();
        client_.write_took = client_.written_at - began;
      }
      if (result && *result) {  // A fast commit shows that the store has recovered.
        handlers_.call_delay->replace(client_.write_took, client_.written_at);
      }
    }
    recall_write_delay();
    handler(std::move(result));
  };
}

// If only writes are slow, a fast read between two renewals must not make the second one overdue.
void TimedCasStore::recall_write_delay() {
  if (runtime_.steady_now() - client_.written_at < kCasWriteMemory * client_.write_took) {
    handlers_.call_delay->observe(client_.write_took, client_.written_at);
  }
}

template <class T, class Call, class Argument>
void TimedCasStore::read_with_retry(Call call, const Argument& argument, Handler<T> handler) {
  auto on_result = [this, call, argument, began = runtime_.steady_now(),
                    handler = std::move(handler)](Result<T> result) mutable {
    // A server that has no connection left would only have to refuse a second login.
    if (!result && result.error().code == Errc::no_quorum && !is_short_of_connections() &&
        is_quick_error(runtime_.steady_now() - began, handlers_.call_delay->fastest())) {
      (*adapter_.*call)(argument, timed(std::move(handler)));
    } else {
      handler(std::move(result));
    }
  };
  (*adapter_.*call)(argument, timed<T>(std::move(on_result)));
}

void TimedCasStore::read(const std::string& key, Handler<CasRead> handler) {
  read_with_retry(&CasStore::read, key, std::move(handler));
}

void TimedCasStore::write(CasWrite change, Handler<CasWritten> handler) {
  adapter_->write(std::move(change), timed(std::move(handler)));
}

void TimedCasStore::read_batch(const std::vector<std::string>& keys,
                               const Handler<std::vector<CasRead>>& handler) {
  read_with_retry(&CasStore::read_batch, keys, handler);
}

void TimedCasStore::write_batch(const std::vector<CasWrite>& changes,
                                const Handler<std::vector<CasWritten>>& handler) {
  adapter_->write_batch(changes, timed(handler));
}

void TimedCasStore::list(const CasRange& range, Handler<Page> handler) {
  read_with_retry(&CasStore::list, range, std::move(handler));
}

void TimedCasStore::listen(const std::string& mailbox, Listener listener) {
  adapter_->listen(mailbox, std::move(listener));
}

void TimedCasStore::examine(Handler<std::vector<StoreFinding>> handler) {
  adapter_->examine(timed(std::move(handler)));
}

void TimedCasStore::await_standbys(const Handler<Replication>& handler) {
  adapter_->await_standbys(timed(handler));
}

void TimedCasStore::survey_standbys(const std::string& position,
                                    const Handler<StandbySurvey>& handler) {
  adapter_->survey_standbys(position, timed(handler));
}

void TimedCasStore::check_table(const Handler<bool>& handler) {
  adapter_->check_table(timed(handler));
}

void TimedCasStore::move_table(const Handler<std::string>& handler) {
  adapter_->move_table(timed(handler));
}

void TimedCasStore::set_role(Role role) {
  if (std::exchange(role_, role) != role) {
    adapter_->set_role(role);
  }
}

}  // namespace dexlock
