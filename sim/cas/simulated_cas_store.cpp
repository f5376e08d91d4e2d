#include "sim/cas/simulated_cas_store.hpp"

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "client/backends/cas/cas_link.hpp"
#include "client/backends/cas/rules/registry.hpp"
#include "client/backends/s3/rules/bucket_keys.hpp"
#include "os/alive.hpp"
#include "sim/runtime/process.hpp"

namespace dexlock::sim {
namespace {

CasRead with_planted_error(Plant plant, CasRead seen) {
  if (auto shard = parse_shard(seen.text)) {
    shard->floor = plant == Plant::cas_floor_ignored ? 0 : shard->floor;
    for (auto& [entry, bounds] : shard->entries) {
      bounds.longest *= plant == Plant::cas_deletion_not_awaited ? 0 : 1;
    }
    if (shard->is_closed && plant == Plant::cas_closed_floor_ignored) {
      shard->floor = 0;
    } else if (shard->is_closed && plant == Plant::cas_closed_entry_ignored) {
      shard->entries.clear();
    }
    seen.text = shard_text(*shard);
  } else if (auto root = parse_root(seen.text); root && plant == Plant::cas_settled_early) {
    root->settled = true;
    seen.text = root_text(*root);
  }
  return seen;
}

// A call on its way to the server and back. It outlives its client.
template <class T>
struct CasCall : std::enable_shared_from_this<CasCall<T>> {
  static constexpr bool kIsWrite = OneOf<T, CasWritten, std::vector<CasWritten>>;

  CasCall(Simulation& the_sim, CasServer& the_server, std::size_t the_host)
      : sim(the_sim), server(the_server), host(the_host), restores(server.restores()) {}

  void send() {
    const Fate fate = sim.network.fate(host, 0, Direction::to_server);
    if (fate == Fate::arrives) {
      const Nanoseconds added = kIsWrite ? server.write_delay : server.read_delay;
      sim.after(sim.network.delay(host, 0) + added,
                [self = this->shared_from_this()] { self->arrive(); });
    } else if (fate == Fate::noticed) {
      reply(broken());
    }
  }

  void arrive() {
    if (server.is_down() || server.restores() != restores) {
      reply(broken());
    } else if (server.is_hung()) {
      sim.network.when_unblocked([self = this->shared_from_this()] { self->arrive(); });
    } else {
      Result<T> result = execute();
      const Fate fate = sim.network.fate(host, 0, Direction::to_client);
      if (fate != Fate::lost) {
        const bool fails = fate == Fate::noticed || sim.fault(sim.scenario.write_error) ||
                           (kIsWrite && server.cancels_commits);
        reply(fails ? broken() : std::move(result));
      }
    }
  }

  void reply(Result<T> result) {
    sim.after(sim.network.delay(host, 0),
              [receive = deliver, got = std::move(result)] { receive(got); });
  }

  static Result<T> broken() { return fail(Errc::no_quorum, "the connection was closed"); }

  Simulation& sim;
  CasServer& server;
  std::size_t host;
  std::uint64_t restores;
  std::function<Result<T>()> execute;
  std::function<void(const Result<T>&)> deliver;
};

class SimulatedCasStore : public CasStore {
 public:
  SimulatedCasStore(Process& process, CasServer& server, CasCallOrder order)
      : process_(process), sim_(process.sim()), server_(server), order_(order) {}
  ~SimulatedCasStore() override { server_.stop_listening(listener_); }

  void read(const std::string& key, Handler<CasRead> handler) override {
    const auto early = key == kCasRootKey ? std::exchange(early_, nullptr) : nullptr;
    const auto on_result = [early, handler = std::move(handler)](Result<CasRead> seen) {
      if (early && early->seen && seen) {
        early->on_read(*early->seen);
      }
      handler(std::move(seen));
    };
    call<CasRead>(on_result, [&server = server_, plant = sim_.plant, key, early] {
      if (early && early->on_read) {
        early->seen = server.read(early->key);
      }
      return plant == Plant::none ? server.read(key) : with_planted_error(plant, server.read(key));
    });
  }

  void read_with_root(const std::string& key,
                      const std::function<void(CasRead)>& on_read) override {
    if (const auto early = unanswered_early_.lock(); early && !early->on_read) {
      *early = {key, on_read};
    }
  }

  void write(CasWrite change, Handler<CasWritten> handler) override {
    if (sim_.planted(Plant::cas_granted_before_registering) &&
        change.key.starts_with(kCasRegistryPrefix)) {
      sim_.after(sim_.scenario.lease,
                 [&server = server_, change] { static_cast<void>(server.write(change)); });
      call<CasWritten>(std::move(handler), [] { return CasWritten("pending"); });
      return;
    }
    const bool is_done = sim_.planted(Plant::cas_lost_taken_for_done);
    if (change.key.starts_with(kCasLockPrefix) &&
        (is_done || sim_.planted(Plant::cas_lost_taken_for_refused))) {
      handler = [is_done, inner = std::move(handler)](const Result<CasWritten>& written) {
        inner(written.value_or(is_done ? CasWritten("unknown") : std::nullopt));
      };
    }
    call<CasWritten>(std::move(handler), [&server = server_, asked = std::move(change)] {
      return server.write(asked);
    });
  }

  [[nodiscard]] bool takes_batches() const override { return server_.takes_batches(); }

  void read_batch(const std::vector<std::string>& keys,
                  const Handler<std::vector<CasRead>>& handler) override {
    call<std::vector<CasRead>>(handler, [&server = server_, plant = sim_.plant, keys] {
      std::vector<CasRead> values;
      values.reserve(keys.size());
      for (const std::string& key : keys) {
        values.push_back(plant == Plant::none ? server.read(key)
                                              : with_planted_error(plant, server.read(key)));
      }
      return values;
    });
  }

  void write_batch(const std::vector<CasWrite>& changes,
                   const Handler<std::vector<CasWritten>>& handler) override {
    call<std::vector<CasWritten>>(handler, [&server = server_, changes] {
      std::vector<CasWritten> written;
      written.reserve(changes.size());
      for (const CasWrite& change : changes) {
        written.push_back(server.write(change));
      }
      return written;
    });
  }

  void list(const CasRange& range, Handler<Page> handler) override {
    call<Page>(std::move(handler), [&server = server_, range] { return server.list(range); });
  }

  void listen(const std::string& mailbox, Listener listener) override {
    listener_ = server_.listen({.name = mailbox,
                                .host = process_.host().index(),
                                .listener = {delivered(std::move(listener.on_news)),
                                             delivered(std::move(listener.on_listening))}});
  }

  void examine(Handler<std::vector<StoreFinding>> handler) override {
    call<std::vector<StoreFinding>>(std::move(handler), [] { return std::vector<StoreFinding>(); });
  }

  void await_standbys(const Handler<Replication>& handler) override {
    call<Replication>(handler, [&server = server_] { return server.await_standbys(); });
  }

  void survey_standbys(const std::string& position,
                       const Handler<StandbySurvey>& handler) override {
    call<StandbySurvey>(handler,
                        [&server = server_, position] { return server.survey_standbys(position); });
  }

 protected:
  // Returns a function that runs `handler` on the process's event loop, if this still exists then.
  template <class... Arguments>
  std::function<void(Arguments...)> delivered(std::function<void(Arguments...)> handler) {
    return alive_.only([this, handler](Arguments... arguments) {
      process_.deliver(alive_.only([handler, arguments...] { handler(arguments...); }));
    });
  }

  // The handler never runs if a message is lost. A call may execute after this store is gone.
  template <class T>
  void call(Handler<T> handler, std::function<Result<T>()> execute) {
    const std::uint64_t id = ++last_call_;
    // The store owns the handler, so a call in flight does not keep it alive.
    const auto owned = std::make_shared<Handler<T>>(std::move(handler));
    const std::weak_ptr pending = owned;
    const auto finish = [this, id, pending](const Result<T>& result) {
      if (const auto waiting = pending.lock()) {
        open_.erase(id);
        if (!unsent_.empty()) {
          unsent_.front()();
          unsent_.pop_front();
        }
        (*waiting)(result);
      }
    };
    open_.emplace(id, owned);
    if (!process_.survives_output()) {
      return;
    }
    const auto sent = std::make_shared<CasCall<T>>(sim_, server_, process_.host().index());
    sent->execute = [&counts = sim_.counts, pending, inner = std::move(execute)] {
      counts.add(Seen::cas_late_calls, pending.expired() ? 1 : 0);
      return inner();
    };
    sent->deliver = delivered(std::function<void(const Result<T>&)>(finish));
    if (order_ == CasCallOrder::one_at_a_time && open_.size() > 1) {
      unsent_.emplace_back([sent] { sent->send(); });
    } else {
      sent->send();
    }
  }

  Process& process_;
  Simulation& sim_;
  CasServer& server_;

 private:
  // The first read of the root takes another key along, if that is named before the read arrives.
  struct EarlyRead {
    std::string key;
    std::function<void(CasRead)> on_read;
    std::optional<CasRead> seen = {};
  };

  std::shared_ptr<EarlyRead> early_ = std::make_shared<EarlyRead>();
  std::weak_ptr<EarlyRead> unanswered_early_ = early_;
  CasCallOrder order_;
  std::deque<std::function<void()>> unsent_;
  std::uint64_t listener_ = 0;
  std::uint64_t last_call_ = 0;
  std::map<std::uint64_t, std::shared_ptr<void>> open_;
  Alive alive_;
};

// This runs the shipped nonces, tombstones and probe, and replaces only the HTTP requests.
class SimulatedS3Store final : public SimulatedCasStore, private Bucket {
 public:
  // `proven` is the result of the process's probe.
  SimulatedS3Store(Process& process, CasServer& server,
                   std::shared_ptr<std::optional<EtagForm>> proven)
      : SimulatedCasStore(process, server, CasCallOrder::concurrent),
        proven_(std::move(proven)),
        keys_(*this, sim_.planted(Plant::s3_no_probe) ? EtagForm::quoted : *proven_) {}

  void read(const std::string& key, Handler<CasRead> handler) override { keys_.read(key, handler); }
  void write(CasWrite change, Handler<CasWritten> handler) override {
    keys_.with_proof(unless_failed(handler, [this, change, handler](EtagForm form) {
      *proven_ = form;
      keys_.write(change, handler);
    }));
  }
  void read_with_root(const std::string&, const std::function<void(CasRead)>&) override {}
  void prepare_for_writes() override {
    keys_.with_proof([this](const Result<EtagForm>& form) {
      *proven_ = form ? std::optional(*form) : *proven_;
    });
  }
  void listen(const std::string& /*mailbox*/, Listener /*listener*/) override {}

 private:
  // Like the adapter, this tries a write three times if the server limits the rate.
  static constexpr int kAttempts = 3;

  void get(const std::string& key, Handler<BucketObject> handler) override {
    call<BucketObject>(std::move(handler),
                       [&server = server_, key] { return server.bucket.get(key); });
  }

  void put(const std::string& key, const std::string& if_match, std::string body,
           Handler<BucketWrite> handler) override {
    send_put([=, &server = server_] { return server.put_object(key, if_match, body); }, handler, 1);
  }

  void send_put(const std::function<Result<BucketWrite>()>& execute,
                const Handler<BucketWrite>& handler, int attempt) {
    const auto again = [=, this] { send_put(execute, handler, attempt + 1); };
    const auto on_reply = [=, this](const Result<BucketWrite>& written) {
      if (written) {
        handler(written);
      } else if (written.error().code == Errc::store_busy && attempt < kAttempts) {
        pauses_.emplace_back(process_, again).set_after(std::chrono::seconds(1));
      } else if (sim_.planted(Plant::s3_write_resent) && attempt < kAttempts) {
        again();
      } else {
        handler(fail(Errc::no_quorum, written.error().text));
      }
    };
    call<BucketWrite>(on_reply, execute);
  }

  void after(std::chrono::milliseconds pause, std::function<void()> then) override {
    pauses_.emplace_back(process_, std::move(then)).set_after(pause);
  }

  std::string new_nonce() override {
    std::string nonce = sim_.planted(Plant::s3_no_nonce) ? "" : std::to_string(sim_.next_number());
    nonce.resize(kObjectNonceBytes, 'n');
    return nonce;
  }

  std::shared_ptr<std::optional<EtagForm>> proven_;
  BucketKeys keys_;
  std::deque<Timer> pauses_;
};

}  // namespace

void route_cas_links(Simulation& sim, CasServer& server, CasCallOrder order) {
  const auto proofs = std::make_shared<
      std::map<std::weak_ptr<Process>, std::optional<EtagForm>, std::owner_less<>>>();
  const auto make = [&server, order, proofs](Process& process, const Config& config,
                                             std::size_t index, Link::Handlers handlers,
                                             const ServerLinkUse& use) {
    const ServerEntry& entry = config.servers[index];
    const bool is_bucket = entry.backend == find_backend("s3");
    const auto make_store = [=, &process, &server]() -> Result<std::unique_ptr<CasStore>> {
      if (is_bucket) {
        return std::make_unique<SimulatedS3Store>(
            process, server,
            std::shared_ptr<std::optional<EtagForm>>(proofs, &(*proofs)[process.weak_from_this()]));
      }
      return std::make_unique<SimulatedCasStore>(process, server, order);
    };
    return make_cas_link(process,
                         {.shown = entry.shown,
                          .format = is_bucket                                     ? "s3"
                                    : entry.backend == find_backend("postgresql") ? "postgresql"
                                                                                  : "kubernetes",
                          .max_timeout = entry.max_timeout,
                          .capabilities = entry.capabilities,
                          .wording = entry.backend->wording(),
                          .looks = use.looks,
                          .make_store = make_store,
                          .shared = use.shared,
                          .link_state = use.link_state},
                         std::move(handlers));
  };
  sim.link_makers[find_backend("postgresql")] = make;
  sim.link_makers[find_backend("kubernetes")] = make;
  sim.link_makers[find_backend("s3")] = make;
}

}  // namespace dexlock::sim
