#include "client/backends/etcd/etcd_calls.hpp"

#include <algorithm>
#include <utility>

#include "client/backends/etcd/rules/etcd_group.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kEtcdCallLimit{1200};                      // then another endpoint is asked
constexpr milliseconds kEtcdPause{100};                           // before one is asked again
constexpr std::int64_t kEtcdRevisionMax = std::int64_t{1} << 62;  // hostile beyond that

// Another endpoint may do it.
bool is_of_endpoint(EtcdTrouble::Kind kind) {
  return kind == EtcdTrouble::Kind::untrusted || kind == EtcdTrouble::Kind::refused;
}

}  // namespace

EtcdCalls::EtcdCalls(Runtime& runtime, std::unique_ptr<EtcdService> service, Options options)
    : runtime_(runtime),
      service_(std::move(service)),
      options_(std::move(options)),
      endpoint_(options_.endpoint % options_.endpoints),
      revision_(options_.revision),
      cluster_(options_.cluster) {}

// Defers a handler, so that it may destroy the service that calls it.
template <class T>
EtcdHandler<T> EtcdCalls::posted(std::function<void(std::expected<T, EtcdTrouble>&&)> what) {
  return [&runtime = runtime_, what = alive_.only(std::move(what))](auto got) mutable {
    runtime.post(
        [what = std::move(what), got = std::move(got)]() mutable { what(std::move(got)); });
  };
}

void EtcdCalls::later(std::function<void()> what) {
  const auto resume = [this, what = std::move(what)] {
    pauses_.pop_front();
    what();
  };
  pauses_.emplace_back(runtime_, resume).set_after(kEtcdPause);
}

void EtcdCalls::leave(std::size_t endpoint) {
  if (endpoint_ == endpoint) {
    endpoint_ = (endpoint_ + 1) % options_.endpoints;
    on_left(endpoint);
  }
}

void EtcdCalls::transact(EtcdTxn txn, SteadyTime until, OutcomeHandler handler) {
  const auto shared =
      std::make_shared<std::pair<EtcdTxn, OutcomeHandler>>(std::move(txn), std::move(handler));
  auto call = std::make_shared<Call>();
  call->until = until;
  call->repeatable = shared->first.reads();
  call->fail = [shared](const EtcdTrouble& trouble) { shared->second(std::unexpected(trouble)); };
  call->ask = [this, shared, same = std::weak_ptr(call)](std::size_t endpoint, milliseconds limit,
                                                         const Tried& tried) {
    const std::int64_t floor = revision_;
    const std::int64_t serializable_from = shared->first.serializable_from;
    service_->transact(
        endpoint, shared->first, limit, posted<EtcdOutcome>([=, this](Outcome&& outcome) {
          shared->first.serializable_from = 0;
          if (outcome && outcome->revision < std::max(serializable_from, floor) &&
              serializable_from != 0) {
            same.lock()->ask(endpoint, limit, tried);
            return;
          }
          const auto fault =
              outcome ? fault_in(*outcome, shared->first, floor) : std::optional(outcome.error());
          if (fault) {
            tried(*fault);
            return;
          }
          revision_ = std::max(revision_, outcome->revision);
          cluster_ = outcome->cluster;
          shared->second(outcome);
        }));
  };
  start(std::move(call));
}

// A request for a lease has no effect but that lease, which ends by itself.
void EtcdCalls::grant(std::int64_t id, std::int64_t seconds, SteadyTime until,
                      LeaseHandler handler) {
  const auto shared = std::make_shared<LeaseHandler>(std::move(handler));
  auto call = std::make_shared<Call>();
  call->until = until;
  call->repeatable = true;
  call->fail = [shared](const EtcdTrouble& trouble) { (*shared)(std::unexpected(trouble)); };
  call->ask = [this, shared, id, seconds](std::size_t endpoint, milliseconds limit,
                                          const Tried& tried) {
    service_->grant(endpoint, id, seconds, limit,
                    posted<std::int64_t>([shared, tried](auto&& lease) {
                      if (lease) {
                        (*shared)(lease);
                      } else {
                        tried(lease.error());
                      }
                    }));
  };
  start(std::move(call));
}

void EtcdCalls::status(std::size_t endpoint, EtcdHandler<EtcdStatus> handler) {
  service_->status(endpoint, kEtcdCallLimit, posted<EtcdStatus>(std::move(handler)));
}

void EtcdCalls::cluster_at(std::size_t endpoint, std::string key,
                           EtcdHandler<std::uint64_t> handler) {
  EtcdTxn txn;
  txn.ranges.push_back({.key = std::move(key), .keys_only = true});
  txn.serializable_from = 1;
  service_->transact(endpoint, txn, kEtcdCallLimit,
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

void EtcdCalls::start(CallPtr call) {
  if (!options_.user.empty() && !signed_in_) {
    waiting_.push_back(std::move(call));
    if (!std::exchange(signing_in_, true)) {
      hopeless_ = 0;
      sign_in();
    }
    return;
  }
  attempt(call);
}

void EtcdCalls::attempt(const CallPtr& call) {
  const auto left = std::chrono::ceil<milliseconds>(call->until - runtime_.steady_now());
  const std::size_t asked = endpoint_;
  call->session = session_;
  ++call->tries;
  call->ask(asked, std::clamp(left, milliseconds(1), kEtcdCallLimit),
            [this, call, asked](const EtcdTrouble& trouble) { on_trouble(call, asked, trouble); });
}

void EtcdCalls::on_trouble(const CallPtr& call, std::size_t asked, const EtcdTrouble& trouble) {
  const bool wrong = trouble.kind == Kind::went_back || trouble.kind == Kind::stranger;
  // What a wrong one has done is not undone by asking another one.
  const bool elsewhere = is_of_endpoint(trouble.kind) || (wrong && call->repeatable);
  if (trouble.kind == Kind::unknown || elsewhere || wrong) {
    leave(asked);
  }
  call->hopeless = elsewhere ? call->hopeless + 1 : 0;
  const bool over = runtime_.steady_now() >= call->until;
  if (trouble.kind == Kind::signed_out && !options_.user.empty() && !over) {
    signed_in_ = signed_in_ && call->session != session_;
    again(call, trouble);
  } else if (elsewhere && call->hopeless < options_.endpoints && !over) {
    again(call, trouble);  // nothing was done
  } else if (trouble.kind == Kind::unknown && call->repeatable && !over) {
    again(call, trouble);
  } else {
    call->fail(trouble);
  }
}

// At once, as long as there are endpoints that have not been asked.
void EtcdCalls::again(const CallPtr& call, const EtcdTrouble& trouble) {
  if (call->tries < options_.endpoints) {
    start(call);
    return;
  }
  later([this, call, trouble] {
    if (runtime_.steady_now() < call->until) {
      start(call);
    } else {
      call->fail(trouble);
    }
  });
}

void EtcdCalls::sign_in() {
  const std::size_t asked = endpoint_;
  service_->sign_in(asked, options_.user, options_.password, kEtcdCallLimit,
                    posted<bool>([this, asked](auto&& done) { on_signed_in(asked, done); }));
}

void EtcdCalls::on_signed_in(std::size_t asked, const std::expected<bool, EtcdTrouble>& done) {
  if (done) {
    signing_in_ = false;
    signed_in_ = true;
    ++session_;
    for (const CallPtr& call : std::exchange(waiting_, {})) {
      attempt(call);
    }
    return;
  }
  EtcdTrouble trouble = done.error();
  if (trouble.kind == Kind::denied && options_.password.ends_with(' ')) {
    trouble.text += ", and the password in etcd_user_file ends with whitespace";
  }
  const bool elsewhere = is_of_endpoint(trouble.kind);
  hopeless_ = elsewhere ? hopeless_ + 1 : 0;
  if (elsewhere || trouble.kind == Kind::unknown) {
    leave(asked);
  }
  const bool final =
      hopeless_ >= options_.endpoints || (!elsewhere && trouble.kind != Kind::unknown);
  const auto now = runtime_.steady_now();
  std::vector<CallPtr> failed;
  for (const CallPtr& call : std::exchange(waiting_, {})) {
    (!final && now < call->until ? waiting_ : failed).push_back(call);
  }
  signing_in_ = !waiting_.empty();
  if (signing_in_) {
    later([this] { sign_in(); });
  }
  for (const auto alive = alive_.watch(); const CallPtr& call : failed) {
    call->fail(trouble);
    if (!*alive) {
      return;
    }
  }
}

}  // namespace dexlock
