// Calls to an etcd cluster through any of its endpoints, as the user who has signed in. If an
// endpoint does not answer, the next one is tried as well, and the first reply is used.
//
// Invariants:  a change that may have been made is not asked for again: that is told as `unknown`
//              (or `full`), and whoever asked reads;
//              an outcome from before what had been told when it was asked for is no outcome, but
//              `went_back`: the cluster was restored from a snapshot;
//              a deadline only ends retries, and never an attempt that may still be answered.
// Threads: the event loop's. Handlers are called from the loop, never from inside a call.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/backends/etcd/etcd_login.hpp"
#include "client/backends/etcd/rules/service.hpp"
#include "client/engine/call_watch.hpp"
#include "client/engine/runtime.hpp"
#include "client/engine/timer.hpp"
#include "os/alive.hpp"

namespace dexlock {

// On a fast cluster, the next endpoint is tried after this long.
inline constexpr std::chrono::milliseconds kEtcdCallLimit{1200};
// On a fast cluster, the calls of one request are retried for this long.
inline constexpr std::chrono::milliseconds kEtcdAskLimit{4500};
inline constexpr std::chrono::milliseconds kEtcdPause{100};

class EtcdCalls {
 public:
  using Outcome = std::expected<EtcdOutcome, EtcdTrouble>;
  using OutcomeHandler = std::function<void(const Outcome&)>;
  using LeaseHandler = std::function<void(const std::expected<std::int64_t, EtcdTrouble>&)>;

  struct Options {
    std::size_t endpoints = 0;
    std::shared_ptr<EtcdLogin> login;  // This is null if there is no user.
    std::int64_t revision = 0;         // the highest that was ever told
    std::uint64_t cluster = 0;         // that of the locks, where it is known
    std::size_t endpoint = 0;          // the first to be asked
    std::string probe_key;             // Every user of the locks may read this key.
    std::shared_ptr<ReplyDelay> delay;
    std::function<Link::TimeLeft()> time_left = {};
  };

  // No handler is called after its end. `watch` must outlive it.
  EtcdCalls(Runtime& runtime, CallWatch& watch, std::unique_ptr<EtcdService> service,
            Options options);

  void transact(EtcdTxn txn, SteadyTime until, OutcomeHandler handler);
  void grant(std::int64_t id, std::int64_t seconds, SteadyTime until, LeaseHandler handler);
  // These two make one attempt, which a silent endpoint never answers.
  void status(std::size_t endpoint, EtcdHandler<EtcdStatus> handler);
  void cluster_at(std::size_t endpoint, EtcdHandler<std::uint64_t> handler);
  [[nodiscard]] std::unique_ptr<EtcdStream> open_stream(
      std::function<void(const EtcdNews&)> handler);

  // After a pause.
  void later(std::function<void()> what, std::chrono::nanoseconds pause = kEtcdPause);
  // Returns true if it is too late to retry. Slow replies extend every deadline.
  [[nodiscard]] bool is_past(SteadyTime until) const;
  [[nodiscard]] std::chrono::nanoseconds delay() const { return options_.delay->value(); }
  // Returns the time since 1970.
  [[nodiscard]] std::chrono::milliseconds wall_time() const {
    return std::chrono::floor<std::chrono::milliseconds>(runtime_.wall_now().time_since_epoch());
  }

  [[nodiscard]] std::size_t endpoint() const { return endpoint_; }
  // That one is not to be asked next.
  void leave(std::size_t endpoint);
  std::function<void(std::size_t endpoint)> on_left = [](std::size_t) {};
  [[nodiscard]] std::int64_t revision() const { return revision_; }
  // What a stream tells of a change can be.
  [[nodiscard]] bool is_credible(const EtcdNews& news) const;
  [[nodiscard]] std::uint64_t cluster() const { return cluster_; }
  // Returns the latest error, or an empty text if a call has succeeded since.
  [[nodiscard]] const std::string& last_error() const { return last_error_; }

 private:
  using Kind = EtcdTrouble::Kind;
  using CallId = std::uint64_t;
  enum class Purpose { read, change, lease, sign_in };  // Only a change must not be sent twice.
  struct Attempt {
    CallId call = 0;
    CallWatch::Id id = 0;
    Purpose purpose = Purpose::read;
    std::size_t endpoint = 0;
    std::uint64_t session = 0;
    SteadyTime sent;
  };
  struct Call {
    Call(Runtime& runtime, std::function<void()> on_timer, CallId number, Purpose does,
         SteadyTime deadline)
        : id(number), purpose(does), until(deadline), timer(runtime, std::move(on_timer)) {}

    CallId id;
    Purpose purpose;
    SteadyTime until;
    Timer timer;  // It expires at the end of a pause, or when the latest attempt is overdue.
    std::function<void(const Attempt&)> ask;
    std::function<void(const EtcdTrouble&)> fail;
    Attempt latest;
    std::vector<CallWatch::Id> open;
    std::size_t tries = 0;
    CallId probe = 0;  // This read races against an overdue change.
    std::optional<EtcdTrouble> paused_by;
    std::set<std::size_t> refused_by;
    bool was_signed_out = false;
    bool was_denied = false;
  };
  using CallPtr = std::shared_ptr<Call>;
  struct ReplyTime {
    CallWatch::Id attempt = 0;
    std::chrono::nanoseconds took{};
  };

  // These are in etcd_attempts.cpp.
  [[nodiscard]] CallPtr new_call(Purpose purpose, SteadyTime until);
  [[nodiscard]] CallPtr find(CallId id) const;  // Returns null if the call has finished.
  void finish(CallId id);
  void give_up(const CallPtr& call, const EtcdTrouble& trouble);
  void start(const CallPtr& call);
  void await_reply(Call& call);
  void on_overdue(const CallPtr& call);
  void measure(const Attempt& attempt);
  // Returns false if the call had already finished.
  [[nodiscard]] bool on_success(const Attempt& attempt);
  void on_trouble(const Attempt& attempt, const EtcdTrouble& trouble);
  [[nodiscard]] bool prepare_retry(Call& call, const Attempt& attempt, Kind kind);
  void replace_refusing_connection(std::size_t endpoint);
  void resume(const CallPtr& call);
  void sign_in();
  void use_token(std::optional<std::string> token);
  void on_signed_in(const std::string& token);
  void on_sign_in_failed(EtcdTrouble trouble);

  [[nodiscard]] CallPtr new_transaction(EtcdTxn txn, SteadyTime until, OutcomeHandler handler);
  // `floor`: the revision that was told before it was asked for.
  [[nodiscard]] std::optional<EtcdTrouble> fault_in(const EtcdOutcome& outcome, const EtcdTxn& txn,
                                                    std::int64_t floor) const;
  // Defers a handler, so that it may destroy the service that calls it.
  template <class T>
  EtcdHandler<T> posted(std::function<void(std::expected<T, EtcdTrouble>&&)> what) {
    return [&runtime = runtime_, what = alive_.only(std::move(what))](auto got) mutable {
      runtime.post(
          [what = std::move(what), got = std::move(got)]() mutable { what(std::move(got)); });
    };
  }

  Runtime& runtime_;
  CallWatch& watch_;
  std::unique_ptr<EtcdService> service_;
  Options options_;
  std::size_t endpoint_;
  std::int64_t revision_;
  std::uint64_t cluster_;  // 0: nobody has told it yet
  std::optional<std::string> token_;
  bool signing_in_ = false;
  bool was_served_ = false;    // The cluster has accepted these credentials.
  std::uint64_t session_ = 0;  // of the user
  SteadyTime next_replacement_ = SteadyTime::min();
  std::string last_error_;
  ReplyTime read_time_;
  ReplyTime write_time_;
  CallId last_call_ = 0;
  std::map<CallId, CallPtr> calls_;
  std::set<CallId> waiting_;  // These calls start when the user has signed in.
  std::uint64_t last_pause_ = 0;
  std::map<std::uint64_t, Timer> pauses_;
  Alive alive_;  // last: it ends first
};

}  // namespace dexlock
