#include "sim/etcd/etcd_service.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "client/backends/etcd/etcd_calls.hpp"
#include "os/alive.hpp"

namespace dexlock::sim {
namespace {

bool writes_etcd_key(const EtcdTxn& txn, std::string_view kind) {
  return std::ranges::any_of(
      txn.puts, [&](const EtcdPut& put) { return split_etcd_key(put.key).kind == kind; });
}

// Removes the comparisons that an injected bug forgets.
void remove_planted_compares(Plant plant, EtcdTxn& txn) {
  const auto remove = [&](std::string_view kind) {
    std::erase_if(txn.compares,
                  [&](const EtcdCompare& one) { return split_etcd_key(one.key).kind == kind; });
  };
  const bool is_record = writes_etcd_key(txn, "lock");
  const bool is_beat = !is_record && writes_etcd_key(txn, "beat");
  if (plant == Plant::etcd_beat_unguarded && is_beat) {
    remove("lock");
    remove("beat");
  } else if ((plant == Plant::etcd_beat_goes_back && is_beat) ||
             (plant == Plant::etcd_evict_unguarded && is_record)) {
    remove("beat");
  } else if (plant == Plant::etcd_record_unguarded && is_record) {
    remove("lock");
  } else if (plant == Plant::etcd_fast_unguarded && is_record) {
    remove("wait");
  }
}

class SimulatedEtcdStream final : public EtcdStream {
 public:
  SimulatedEtcdStream(Process& process, EtcdCluster& cluster, std::size_t member,
                      std::function<void(EtcdNews)> handler)
      : process_(process), cluster_(cluster) {
    const auto deliver = [this, handler = alive_.only(std::move(handler))](const EtcdNews& news) {
      process_.deliver([handler = handler, news]() mutable { handler(news); });
    };
    stream_ = std::make_shared<EtcdCluster::Stream>(EtcdCluster::Stream{
        .host = process.host().index(), .member = member, .deliver = alive_.only(deliver)});
    cluster_.add_stream(stream_);
  }
  ~SimulatedEtcdStream() override { stream_->is_open = false; }

  void watch(std::int64_t id, const std::string& key, std::int64_t from) override {
    if (process_.alive()) {
      cluster_.watch(stream_, id, key, from);
    }
  }

  void unwatch(std::int64_t id) override {
    if (process_.alive()) {
      cluster_.unwatch(stream_, id);
    }
  }

 private:
  Process& process_;
  EtcdCluster& cluster_;
  EtcdCluster::StreamPointer stream_;
  Alive alive_;
};

class SimulatedEtcdService final : public EtcdService {
 public:
  using Outcome = std::expected<EtcdOutcome, EtcdTrouble>;

  SimulatedEtcdService(Process& process, EtcdCluster& cluster, const Options& options,
                       std::function<void(std::int64_t)> on_revision)
      : process_(process),
        sim_(process.sim()),
        cluster_(cluster),
        on_revision_(std::move(on_revision)) {
    for (const std::string& endpoint : options.endpoints) {
      members_.push_back(std::stoul(endpoint.substr(endpoint.find_first_of("0123456789"))));
    }
  }

  void transact(std::size_t endpoint, const EtcdTxn& original,
                EtcdHandler<EtcdOutcome> handler) override {
    EtcdTxn txn = original;
    if (sim_.plant != Plant::none) {
      remove_planted_compares(sim_.plant, txn);
      handler = with_planted_retry(endpoint, txn, std::move(handler));
    }
    send(endpoint, std::move(txn), std::move(handler));
  }

  void grant(std::size_t endpoint, std::int64_t id, std::int64_t seconds,
             EtcdHandler<std::int64_t> handler) override {
    call<std::int64_t>(
        endpoint, true, std::move(handler),
        [&store = cluster_.store(), id, seconds] { return store.grant(id, seconds); });
  }

  void sign_in(std::size_t endpoint, const std::string&, const std::string&,
               EtcdHandler<std::string> handler) override {
    call<std::string>(endpoint, true, std::move(handler),
                      [&cluster = cluster_] { return cluster.token(); });
  }

  void use_token(const std::string& token) override { token_ = token; }

  void status(std::size_t endpoint, EtcdHandler<EtcdStatus> handler) override {
    call<EtcdStatus>(endpoint, false, std::move(handler),
                     [] { return EtcdStatus{.version = "3.5.0", .cluster = kEtcdClusterId}; });
  }

  // The simulated network decides the fate of each call separately, so it has no connections.
  void replace_connection(std::size_t, Reason) override {
    sim_.counts.add(Seen::etcd_unanswered, process_.alive() ? 1 : 0);
  }

  std::unique_ptr<EtcdStream> open_stream(std::size_t endpoint,
                                          std::function<void(EtcdNews)> handler) override {
    return std::make_unique<SimulatedEtcdStream>(process_, cluster_, members_.at(endpoint),
                                                 std::move(handler));
  }

 private:
  void send(std::size_t endpoint, EtcdTxn txn, EtcdHandler<EtcdOutcome> handler) {
    auto receive = [this, is_linearizable = txn.serializable_from == 0,
                    handler = std::move(handler)](Outcome outcome) {
      const std::int64_t revision = outcome && is_linearizable ? outcome->revision : 0;
      if (outcome && sim_.planted(Plant::etcd_restored_served) && cluster_.store().was_restored()) {
        outcome->revision += 1'000'000;  // This hides the restore from the link's check.
      }
      handler(std::move(outcome));
      // The link only posts its own handler, so this task runs after that one.
      process_.post(alive_.only([this, revision] { on_revision_(revision); }));
    };
    call<EtcdOutcome>(
        endpoint, true, std::move(receive),
        [&cluster = cluster_, host = process_.host().index(), member = members_.at(endpoint),
         token = token_, txn = std::move(txn)]() -> Outcome {
          if (token != cluster.token()) {
            return std::unexpected(
                EtcdTrouble{EtcdTrouble::Kind::signed_out, "invalid auth token"});
          }
          return cluster.transact(host, member, txn);
        });
  }

  // If a change gets no reply, one injected bug sends it again without its comparisons. Another one
  // only reads, and reports that the change has succeeded.
  EtcdHandler<EtcdOutcome> with_planted_retry(std::size_t endpoint, EtcdTxn txn,
                                              EtcdHandler<EtcdOutcome> handler) {
    const bool only_reads = sim_.planted(Plant::etcd_lost_taken_for_done);
    if ((!only_reads && !sim_.planted(Plant::etcd_sent_again)) || txn.reads() ||
        writes_etcd_key(txn, "group")) {
      return handler;
    }
    txn.compares.clear();
    if (only_reads) {
      txn.puts.clear();
      txn.deletes.clear();
    }
    return [this, endpoint, txn, handler](Outcome outcome) {
      if (outcome || outcome.error().kind != EtcdTrouble::Kind::unknown) {
        handler(std::move(outcome));
      } else {
        send((endpoint + 1) % members_.size(), txn, handler);
      }
    };
  }

  // The handler of a lost call is never called.
  template <class T, class Execute>
  void call(std::size_t endpoint, bool needs_leader, EtcdHandler<T> handler, Execute execute) {
    using Got = std::expected<T, EtcdTrouble>;
    const std::uint64_t id = ++last_call_;
    // The service owns the handler, so messages in flight do not keep it alive.
    const auto owned = std::make_shared<EtcdHandler<T>>(std::move(handler));
    const std::weak_ptr pending = owned;
    const auto finish = [this, id, pending](Got got) {
      if (const auto waiting = pending.lock()) {
        handlers_.erase(id);
        (*waiting)(std::move(got));
      }
    };
    handlers_.emplace(id, owned);
    if (!process_.survives_output()) {
      return;
    }
    const auto deliver = [this, finish, here = alive_.watch()](Got got) {
      if (*here) {
        process_.deliver(
            alive_.only([finish, got = std::move(got)]() mutable { finish(std::move(got)); }));
      }
    };
    cluster_.send({.host = process_.host().index(),
                   .member = members_.at(endpoint),
                   .needs_leader = needs_leader,
                   .is_login = std::is_same_v<T, std::string>,
                   .execute = [&sim = sim_, due = sim_.now() + kEtcdCallLimit, deliver,
                               execute = std::move(execute)]() -> Action {
                     sim.counts.add(Seen::etcd_late, sim.now() > due ? 1 : 0);
                     return [deliver, got = Got(execute())]() mutable { deliver(std::move(got)); };
                   },
                   .fail =
                       [deliver](const char* why) {
                         deliver(std::unexpected(EtcdTrouble{EtcdTrouble::Kind::unknown, why}));
                       }});
  }

  Process& process_;
  Simulation& sim_;
  EtcdCluster& cluster_;
  std::function<void(std::int64_t)> on_revision_;
  std::vector<std::size_t> members_;  // These are in the order of the host's endpoints.
  std::string token_;
  std::uint64_t last_call_ = 0;
  std::map<std::uint64_t, std::shared_ptr<void>> handlers_;
  Alive alive_;
};

}  // namespace

std::string etcd_endpoint(std::size_t member) { return "etcd" + std::to_string(member) + ":2379"; }

std::unique_ptr<EtcdService> make_simulated_etcd_service(
    Process& process, EtcdCluster& cluster, const EtcdService::Options& options,
    std::function<void(std::int64_t)> on_revision) {
  return std::make_unique<SimulatedEtcdService>(process, cluster, options, std::move(on_revision));
}

}  // namespace dexlock::sim
