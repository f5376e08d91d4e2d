#include "client/backends/etcd/etcd_calls.hpp"

#include <algorithm>
#include <utility>

#include "client/backends/etcd/rules/etcd_group.hpp"

namespace dexlock {
namespace {

constexpr std::int64_t kEtcdRevisionMax = std::int64_t{1} << 62;  // hostile beyond that

}  // namespace

EtcdCalls::EtcdCalls(Runtime& runtime, CallWatch& watch, std::unique_ptr<EtcdService> service,
                     Options options)
    : runtime_(runtime),
      watch_(watch),
      service_(std::move(service)),
      options_(std::move(options)),
      endpoint_(options_.endpoint % options_.endpoints),
      revision_(options_.revision),
      cluster_(options_.cluster) {}

void EtcdCalls::later(std::function<void()> what, std::chrono::nanoseconds pause) {
  const std::uint64_t id = ++last_pause_;
  const auto proceed = [this, id, what = std::move(what)] {
    pauses_.erase(id);
    what();
  };
  pauses_.try_emplace(id, runtime_, proceed).first->second.set(runtime_.steady_now() + pause);
}

void EtcdCalls::transact(EtcdTxn txn, SteadyTime until, OutcomeHandler handler) {
  start(new_transaction(std::move(txn), until, std::move(handler)));
}

EtcdCalls::CallPtr EtcdCalls::new_transaction(EtcdTxn txn, SteadyTime until,
                                              OutcomeHandler handler) {
  CallPtr call = new_call(txn.reads() ? Purpose::read : Purpose::change, until);
  const auto shared =
      std::make_shared<std::pair<EtcdTxn, OutcomeHandler>>(std::move(txn), std::move(handler));
  // The handler is released after use, because an unanswered attempt keeps `shared` alive.
  call->fail = [shared](const EtcdTrouble& trouble) {
    std::exchange(shared->second, {})(std::unexpected(trouble));
  };
  call->ask = [this, shared](const Attempt& attempt) {
    const std::int64_t floor = revision_;
    const std::int64_t serializable_from = shared->first.serializable_from;
    service_->transact(
        attempt.endpoint, shared->first, posted<EtcdOutcome>([=, this](Outcome&& outcome) {
          if (outcome && outcome->revision < std::max(serializable_from, floor) &&
              serializable_from != 0) {
            if (const CallPtr same = find(attempt.call)) {
              same->ask(attempt);
            }
            return;
          }
          const auto fault =
              outcome ? fault_in(*outcome, shared->first, floor) : std::optional(outcome.error());
          if (fault) {
            on_trouble(attempt, *fault);
            return;
          }
          revision_ = std::max(revision_, outcome->revision);
          cluster_ = outcome->cluster;
          if (on_success(attempt)) {
            std::exchange(shared->second, {})(outcome);
          }
        }));
    shared->first.serializable_from = 0;
  };
  return call;
}

// A request for a lease has no effect but that lease, which ends by itself.
void EtcdCalls::grant(std::int64_t id, std::int64_t seconds, SteadyTime until,
                      LeaseHandler handler) {
  const auto shared = std::make_shared<LeaseHandler>(std::move(handler));
  const CallPtr call = new_call(Purpose::lease, until);
  call->fail = [shared](const EtcdTrouble& trouble) { (*shared)(std::unexpected(trouble)); };
  call->ask = [this, shared, id, seconds](const Attempt& attempt) {
    service_->grant(attempt.endpoint, id, seconds,
                    posted<std::int64_t>([this, shared, attempt](auto&& lease) {
                      if (!lease) {
                        on_trouble(attempt, lease.error());
                      } else if (on_success(attempt)) {
                        (*shared)(lease);
                      }
                    }));
  };
  start(call);
}

void EtcdCalls::status(std::size_t endpoint, EtcdHandler<EtcdStatus> handler) {
  service_->status(endpoint, posted<EtcdStatus>(std::move(handler)));
}

void EtcdCalls::cluster_at(std::size_t endpoint, EtcdHandler<std::uint64_t> handler) {
  EtcdTxn txn;
  txn.ranges.push_back({.key = options_.probe_key, .keys_only = true});
  txn.serializable_from = 1;
  service_->transact(endpoint, txn,
                     posted<EtcdOutcome>([handler = std::move(handler)](Outcome&& outcome) {
                       if (outcome) {
                         handler(outcome->cluster);
                       } else {
                         handler(std::unexpected(std::move(outcome.error())));
                       }
                     }));
}

std::unique_ptr<EtcdStream> EtcdCalls::open_stream(std::function<void(const EtcdNews&)> handler) {
  return service_->open_stream(
      endpoint_, [&runtime = runtime_, handler = alive_.only(std::move(handler))](EtcdNews news) {
        runtime.post([handler, news = std::move(news)]() mutable { handler(news); });
      });
}

std::optional<EtcdTrouble> EtcdCalls::fault_in(const EtcdOutcome& outcome, const EtcdTxn& txn,
                                               std::int64_t floor) const {
  if (cluster_ != 0 && outcome.cluster != cluster_) {
    return EtcdTrouble{Kind::stranger, "is etcd cluster " + cluster_text(outcome.cluster) +
                                           ", but its locks were created in cluster " +
                                           cluster_text(cluster_)};
  }
  if (outcome.revision > 0 && outcome.revision < floor) {
    return EtcdTrouble{Kind::went_back, "it is at revision " + std::to_string(outcome.revision) +
                                            ", but was previously at " + std::to_string(floor)};
  }
  const auto is_odd = [&](const EtcdKeyValue& kv) {
    return kv.mod_revision <= 0 || kv.mod_revision > outcome.revision;
  };
  const bool same = outcome.succeeded || txn.else_ranges.empty();
  const std::size_t ranges = same ? txn.ranges.size() : txn.else_ranges.size();
  const bool odd = outcome.ranges.size() != ranges || outcome.revision <= 0 ||
                   outcome.revision > kEtcdRevisionMax ||
                   std::ranges::any_of(outcome.ranges, [&](const auto& kvs) {
                     return std::ranges::any_of(kvs, is_odd);
                   });
  return odd ? std::optional(EtcdTrouble{Kind::unknown, "invalid response"}) : std::nullopt;
}

bool EtcdCalls::is_credible(const EtcdNews& news) const {
  return news.cluster == cluster_ && news.revision > 0 && news.revision <= kEtcdRevisionMax;
}

}  // namespace dexlock
