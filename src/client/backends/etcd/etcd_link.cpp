#include "client/backends/etcd/etcd_link.hpp"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "client/backends/etcd/etcd_admin.hpp"
#include "client/backends/etcd/etcd_calls.hpp"
#include "client/backends/etcd/etcd_endpoint.hpp"
#include "client/backends/etcd/etcd_page.hpp"
#include "client/backends/etcd/etcd_requests.hpp"
#include "client/backends/etcd/etcd_survey.hpp"
#include "client/backends/etcd/etcd_trouble.hpp"
#include "client/backends/etcd/etcd_watcher.hpp"
#include "client/backends/etcd/etcd_write_check.hpp"
#include "client/backends/etcd/rules/etcd_group.hpp"
#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "client/backends/etcd/rules/etcd_version.hpp"
#include "client/engine/call_watch.hpp"
#include "os/alive.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

using EtcdCallOutcome = EtcdCalls::Outcome;
using EtcdTroubleKind = EtcdTrouble::Kind;

constexpr std::chrono::seconds kKnownNoted{10};  // by who lives longer than a moment
constexpr std::chrono::seconds kAccessKept{1};
constexpr int kEtcdGroupWritesMax = 10;
constexpr std::int64_t kEtcdNamesAtOnce = 5000;  // far below what one message may carry

class EtcdLink final : public Link {
 public:
  EtcdLink(Runtime& runtime, EtcdLinkOptions options, Handlers handlers)
      : runtime_(runtime), options_(std::move(options)), handlers_(std::move(handlers)) {
    if (handlers_
            .on_silent) {  // Another endpoint may have reported the cause, such as "no leader".
      handlers_.on_silent = [this, report = std::move(handlers_.on_silent)](Error why) {
        why.text += instead_of_greeting();
        report(std::move(why));
      };
    }
  }
  ~EtcdLink() override { close(); }

  void open() override {
    close();
    if (known_ == EtcdRemembered()) {
      read_remembered();
    }
    read_access([this](const Result<EtcdAccess>& found) {
      if (const auto access = settled(found)) {
        access_ = *access;
        next_access_check_ = SteadyTime::min();
        connect();
      } else {
        down(access.error());
      }
    });
  }

  void connect() {
    auto service = options_.make_service(access_.service);
    if (!service) {
      post([this, why = service.error()] { down(why); });
      return;
    }
    login_ = access_.user.empty() ? nullptr : shared_login();
    calls_ = std::make_unique<EtcdCalls>(
        runtime_, watch_, std::move(*service),
        EtcdCalls::Options{.endpoints = access_.service.endpoints.size(),
                           .login = login_,
                           .revision = std::max(known_.revision, last_revision_),
                           .cluster = known_.cluster,
                           .endpoint = known_.endpoint,
                           .probe_key = group_key(),
                           .delay = handlers_.call_delay,
                           .time_left = handlers_.time_left});
    group_writes_ = 0;
    requests_ = std::make_unique<EtcdRequests>(
        runtime_, *calls_,
        EtcdRequests::Options{.said = said_of(), .prefix = options_.prefix, .idle = options_.idle},
        [this](const std::string& why) {
          down({Errc::store_gone, why});
        });
    watcher_ = std::make_unique<EtcdWatcher>(runtime_, *calls_, *requests_, locks_prefix());
    requests_->on_failed = [this] { look_at_access(); };
    requests_->on_queued = [this](const std::string& name) { watcher_->look_now(name); };
    calls_->on_left = [this](std::size_t endpoint) {
      watcher_->left(endpoint);
      if (calls_->revision() > known_.revision) {
        note_known();  // A second link needs this revision to detect a restore.
      }
    };
    const auto greet_after_both = [this, left = std::make_shared<int>(2)] {
      if (--*left == 0) {
        greet();
      }
    };
    look_at_version(greet_after_both);
    look_at_group(greet_after_both);
  }

  void close() override {
    alive_.forget();
    note_known();
    last_revision_ = calls_ ? calls_->revision() : last_revision_;
    watcher_.reset();
    requests_.reset();
    calls_.reset();
    watch_.clear();
  }

  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    if (!calls_) {
      return;
    }
    if (runtime_.steady_now() - noted_ >= kKnownNoted) {
      note_known();
    }
    if (is_member(where)) {
      requests_->ask(where, name, request, std::move(handler));
    } else {
      post([this, handler = std::move(handler)] { handler(other_group_fault(options_.shown)); });
    }
  }

  void change_group(const GroupStep& step, GroupHandler handler) override {
    if (!calls_) {
      return;
    }
    // The caller may know of the group from another link, whose handshake was more recent.
    if (step.kind != GroupStep::Kind::propose && group_.group != step.group) {
      look_at_group([this, step, handler] { take_group_step(step, handler); });
    } else {
      take_group_step(step, std::move(handler));
    }
  }

  void take_group_step(const GroupStep& step, GroupHandler handler) {
    EtcdGroup next = group_;
    // What stands is not written again: all who rest on it compare its revision.
    if (is_done(step)) {
      post([handler, stands = *group_.group] { handler(stands); });
      return;
    }
    if (step.kind == GroupStep::Kind::propose) {
      next.group = step.group;
    } else if (group_.group != step.group) {
      post([handler, shown = options_.shown] {
        handler(fail(Errc::bad_config, shown + ": belongs to another group"));
      });
      return;
    } else {
      next.active = true;
    }
    EtcdTxn txn;
    txn.compares.push_back({.key = group_key(), .revision = group_revision_});
    txn.puts.push_back({.key = group_key(), .value = etcd_group_text(next)});
    // Whoever was first: it is read.
    call(std::move(txn), [this, step, handler = std::move(handler)](const EtcdCallOutcome&) {
      look_at_group([this, step, handler] {
        // If the tokens were raised in the meantime, the caller needs a new handshake.
        if (is_done(step) && group_.group->epoch == step.group.epoch) {
          handler(*group_.group);
        } else {
          handler(fail(Errc::no_quorum,
                       options_.shown + ": cannot initialize the lock store in etcd; try again"));
        }
      });
    });
  }

  [[nodiscard]] std::string instead_of_greeting() const override {
    return calls_ && !calls_->last_error().empty()
               ? "; last error: " + printable(calls_->last_error())
               : "";
  }

  [[nodiscard]] std::uint64_t progress() const override { return watch_.answers(); }

  void ask(const Question& question, ToldHandler handler) override {
    if (calls_) {
      std::visit([&](const auto& asked) { answer(asked, handler); }, question);
    }
  }

  std::unique_ptr<ExternalAdmin> admin(const AdminWait& wait) override {
    const auto find_incarnation = [this](const std::function<void(std::string)>& then) {
      const auto report = [this, then] { then(group_.incarnation); };
      group_.incarnation.empty() ? make_group(report) : report();
    };
    return make_etcd_admin(
        {runtime_, *calls_, said_of(), access_.service.endpoints, options_.idle, find_incarnation},
        alive_.watch(), wait);
  }

  void watch(const Where& where, const std::string& name, const ClientId& client,
             AnswerHandler handler) override {
    if (watcher_) {
      watcher_->watch(where, name, client, std::move(handler));
    }
  }

  void unwatch(const std::string& name, const ClientId& client) override {
    if (watcher_) {
      watcher_->unwatch(name, client);
    }
  }

 private:
  using Endpoints = std::vector<EtcdEndpoint>;

  [[nodiscard]] std::string group_key() const { return options_.prefix + "group"; }
  [[nodiscard]] std::string locks_prefix() const { return options_.prefix + "lock/"; }
  [[nodiscard]] EtcdKeys keys_of(const std::string& name) const { return {options_.prefix, name}; }

  [[nodiscard]] std::shared_ptr<EtcdLogin> shared_login() const {
    auto login = options_.login->lock();
    if (!login || login->access() != access_) {
      login = std::make_shared<EtcdLogin>(runtime_, access_, options_.make_service);
      *options_.login = login;
    }
    return login;
  }

  [[nodiscard]] bool is_member(const Where& where) const {
    return group_.active && group_.group && group_.group->id == where.group &&
           group_.incarnation == where.incarnation && group_.group->epoch == where.epoch;
  }

  [[nodiscard]] bool is_done(const GroupStep& step) const {
    return group_.group && (step.kind == GroupStep::Kind::propose ||
                            (group_.active && *group_.group == step.group));
  }

  [[nodiscard]] Told cannot_tell() const {
    return Fault{FaultKind::refused, options_.shown + ": this server does not support the query"};
  }
  [[nodiscard]] Told quiet_of(const EtcdOutcome& outcome) const {
    const auto latest = latest_sign_of(outcome);
    // A time in the future comes from a wrong clock, and says nothing.
    return latest && *latest <= calls_->wall_time() + std::chrono::seconds(1)
               ? Told(Quiet{std::max(calls_->wall_time() - *latest, std::chrono::milliseconds(0))})
               : cannot_tell();
  }

  void answer(const OneOf<AskFacts, CloseToNewNames, ReadSealed, LoadRecords, BriefBeats,
                          PruneRequest> auto& /*refused*/,
              const ToldHandler& handler) {
    post([this, handler] { handler(cannot_tell()); });
  }

  void answer(const Ping& /*asked*/, const ToldHandler& handler) {
    ask_ranges({EtcdRange{.key = group_key(), .keys_only = true}}, handler,
               [handler](const EtcdOutcome&) { handler(Pong{}); });
  }

  void answer(const ListLocks& asked, const ToldHandler& handler) {
    if (is_member(asked.where)) {
      read_etcd_page({runtime_,
                      *calls_,
                      said_of(),
                      {.key = group_key(), .revision = group_revision_},
                      cluster_},
                     asked, handler);
    } else {
      answer(ListKeys{asked.where}, handler);
    }
  }

  void answer(const ListKeys& /*asked*/, const ToldHandler& handler) {
    ask_names(range_of_prefix(locks_prefix()).key, std::make_shared<Keys>(), handler);
  }

  void answer(const ListHolds& asked, const ToldHandler& handler) {
    ask_ranges(past_ranges(keys_of(asked.key)), handler, [handler](const EtcdOutcome& outcome) {
      handler(PastHolds{past_holds_of(outcome)});
    });
  }

  void answer(const AskQuiet& asked, const ToldHandler& handler) {
    ask_ranges(past_ranges(keys_of(asked.key)), handler,
               [this, handler](const EtcdOutcome& outcome) { handler(quiet_of(outcome)); });
  }

  void answer(const TryCommit& /*asked*/, const ToldHandler& handler) {
    check_etcd_writing(runtime_, *calls_, said_of(), group_.active, handler);
  }

  // On the loop, unless the link is closed before.
  void post(std::function<void()> what) { runtime_.post(alive_.only(std::move(what))); }

  void call(EtcdTxn txn, EtcdCalls::OutcomeHandler handler) {
    calls_->transact(std::move(txn), runtime_.steady_now() + kEtcdAskLimit, std::move(handler));
  }

  void down(const Error& why) { handlers_.on_down(why); }
  void down(const EtcdTrouble& trouble) { down(error_of(trouble, said_of())); }
  [[nodiscard]] EtcdSaid said_of() const {
    return {.shown = options_.shown,
            .prefix = options_.prefix,
            .tls = access_.service.tls,
            .new_group_command = options_.new_group_command};
  }

  // What is in the files; while they are being renewed, so that they may not fit each other, what
  // was there before.
  Result<EtcdAccess> settled(const Result<EtcdAccess>& found) {
    if (access_ == EtcdAccess()) {
      return found;
    }
    const bool same = found && (*found == access_ || found_ == *found);
    found_ = found ? std::optional(*found) : std::nullopt;
    return same ? *found : access_;
  }

  // File tasks finish in order, so this one finishes before the link connects.
  void read_remembered() {
    const auto keep = alive_.only([this](const EtcdRemembered& known) { known_ = known; });
    runtime_.run_file_task([file = options_.remembered_file, keep]() -> Runtime::Task {
      return [keep = keep, known = remembered_etcd(file)]() mutable { keep(known); };
    });
  }

  void read_access(std::function<void(const Result<EtcdAccess>&)> then) {
    runtime_.run_file_task(
        [access = options_.access, then = alive_.only(std::move(then))]() -> Runtime::Task {
          return [then = then, found = access()]() mutable { then(found); };
        });
  }

  // Who is not served because a certificate or a password has run out connects with the new one.
  void look_at_access() {
    if (runtime_.steady_now() < next_access_check_) {
      return;
    }
    next_access_check_ = runtime_.steady_now() + kAccessKept;
    read_access([this](const Result<EtcdAccess>& found) {
      if (const auto access = settled(found); access && *access != access_) {
        down(
            {Errc::no_quorum, options_.shown + ": reconnecting with the updated credential files"});
      }
    });
  }

  void note_known() {
    if (calls_ && group_.active) {
      known_ = {.revision = calls_->revision(),
                .endpoint = calls_->endpoint(),
                .cluster = calls_->cluster()};
      runtime_.run_file_task([file = options_.remembered_file, known = known_] {
        remember_etcd(file, known);
        return Runtime::Task();
      });
      noted_ = runtime_.steady_now();
    }
  }

  // Of the endpoint that is asked first. An old one would pass over what it does not know.
  void look_at_version(std::function<void()> then) {
    const auto proceed = [once = std::make_shared<std::function<void()>>(std::move(then))] {
      if (const auto next = std::exchange(*once, nullptr)) {
        next();
      }
    };
    calls_->later(proceed, kEtcdCallLimit);  // A later reply can still end the link.
    calls_->status(calls_->endpoint(), [this, proceed](const auto& status) {
      if (status && is_too_old(status->version)) {
        down({Errc::bad_config, options_.shown + ": runs etcd " + printable(status->version) +
                                    "; etcd 3.4 or later is required"});
      } else {
        proceed();
      }
    });
  }

  // Reads the group's key, makes it where it is missing, and goes on when it is known. Whoever only
  // looks goes on without it.
  void look_at_group(std::function<void()> then) {
    EtcdTxn txn;
    txn.ranges.push_back({.key = group_key()});
    call(std::move(txn), [this, then = std::move(then)](const EtcdCallOutcome& outcome) {
      if (!outcome) {
        down(outcome.error());
        return;
      }
      cluster_ = outcome->cluster;
      if (outcome->ranges[0].empty()) {
        if (options_.must_exist) {
          group_ = {};  // The handshake must not repeat what an earlier connection has found.
        }
        options_.looks || options_.must_exist ? then() : make_group(then);
        return;
      }
      const EtcdKeyValue& kv = outcome->ranges[0].front();
      const auto group = parse_etcd_group(kv.value);
      if (!group) {
        down({Errc::store_damaged, options_.shown + ": its key " + group_key() +
                                       " is not in dex-lock's format; upgrade dex-lock on this "
                                       "host, or find out which program wrote the key"});
      } else if (group->cluster != cluster_text(cluster_)) {
        down({Errc::bad_config, options_.shown + ": is etcd cluster " + cluster_text(cluster_) +
                                    ", but its locks were created in cluster " + group->cluster +
                                    " (it may have been restored from a snapshot); " +
                                    kEtcdRestoreAdvice});
      } else {
        group_ = *group;
        group_revision_ = kv.mod_revision;
        requests_->set_place(
            {.group = {.key = group_key(), .revision = group_revision_}, .cluster = cluster_});
        then();
      }
    });
  }

  // Of two clusters below one entry each would have locks of its own. Whoever is not there now
  // cannot have them either, as long as most are.
  void make_group(const std::function<void()>& then) {
    const auto on_survey = [this, then](const Endpoints& endpoints, bool is_complete) {
      std::size_t same = 0;
      for (const auto& endpoint : endpoints) {
        const bool known = endpoint.trouble.empty();
        if (known && endpoint.cluster != cluster_text(cluster_)) {
          down({Errc::bad_config, options_.shown + ": " + endpoint.name +
                                      " belongs to etcd cluster " + endpoint.cluster +
                                      ", but other endpoints belong to cluster " +
                                      cluster_text(cluster_) + "; correct lock_servers"});
          return true;
        }
        same += known ? 1 : 0;
      }
      if (same >= majority(endpoints.size())) {
        write_group(then);
        return true;
      }
      const Error why{Errc::no_quorum,
                      options_.shown + ": cannot initialize the locks, because only " +
                          std::to_string(same) + " of " + std::to_string(endpoints.size()) +
                          " endpoints respond; a majority is needed"};
      const bool is_final = is_complete || !handlers_.on_silent;
      is_final ? down(why) : handlers_.on_silent(why);
      return is_final;
    };
    survey_etcd_endpoints(*calls_, access_.service.endpoints, on_survey);
  }

  void write_group(const std::function<void()>& then) {
    const EtcdGroup made{.incarnation = std::string(runtime_.new_client_id().text),
                         .cluster = cluster_text(cluster_)};
    EtcdTxn txn;
    txn.compares.push_back({.key = group_key(), .revision = 0});
    txn.puts.push_back({.key = group_key(), .value = etcd_group_text(made)});
    call(std::move(txn), [this, then](const EtcdCallOutcome& outcome) {
      if (!outcome && (outcome.error().kind != EtcdTroubleKind::unknown ||
                       ++group_writes_ >= kEtcdGroupWritesMax)) {
        down(outcome.error());
      } else {
        look_at_group(then);
      }
    });
  }

  void greet() {
    LinkGreeting greeting{
        .identity = {.incarnation = group_.incarnation, .proposed = group_.group, .active = {}},
        .format = "etcd",
        .sync = "raft",
        .boot = "-",
        .directory = options_.prefix};
    if (group_.active) {
      greeting.identity.active = group_.group->id;
    }
    handlers_.on_greeting(greeting);
  }

  template <class Handle>
  void ask_ranges(std::vector<EtcdRange> ranges, const ToldHandler& handler, Handle handle) {
    EtcdTxn txn;
    txn.ranges = std::move(ranges);
    call(std::move(txn), [this, handler, handle](const EtcdCallOutcome& outcome) {
      if (outcome) {
        handle(*outcome);
      } else {
        handler(fault_of(outcome.error(), said_of()));
      }
    });
  }

  void ask_names(const std::string& from, const std::shared_ptr<Keys>& keys, ToldHandler handler) {
    const EtcdRange all = range_of_prefix(locks_prefix());
    const EtcdRange some{.key = from, .end = all.end, .limit = kEtcdNamesAtOnce, .keys_only = true};
    ask_ranges({some}, handler,
               [this, skip = all.key.size(), keys, handler](const EtcdOutcome& outcome) {
                 const auto& kvs = outcome.ranges[0];
                 for (const EtcdKeyValue& kv : kvs) {
                   std::string name = kv.key.substr(std::min(skip, kv.key.size()));
                   if (LockName::parse(name)) {
                     keys->names.push_back(std::move(name));
                   }
                 }
                 if (keys->names.size() > kNamesToldMax) {
                   handler(too_many_names(options_.shown));
                 } else if (kvs.size() < kEtcdNamesAtOnce) {
                   handler(std::move(*keys));
                 } else {
                   ask_names(kvs.back().key + '\0', keys, handler);
                 }
               });
  }

  Runtime& runtime_;
  EtcdLinkOptions options_;
  Handlers handlers_;
  CallWatch watch_{
      runtime_, handlers_, kEtcdAskLimit,
      Error{Errc::no_quorum, options_.shown + ": no endpoint responds (no answer in time)"}};
  EtcdAccess access_;                // in use
  std::optional<EtcdAccess> found_;  // the last time
  SteadyTime next_access_check_;
  EtcdRemembered known_;            // This is updated and saved only while the group is active.
  std::int64_t last_revision_ = 0;  // The previous connection saw this, with or without a group.
  SteadyTime noted_ = runtime_.steady_now();
  std::shared_ptr<EtcdLogin> login_;  // It survives close(), so reconnecting costs no login.
  Alive alive_;
  std::unique_ptr<EtcdCalls> calls_;  // the last of these three to go
  std::unique_ptr<EtcdRequests> requests_;
  std::unique_ptr<EtcdWatcher> watcher_;
  std::uint64_t cluster_ = 0;
  EtcdGroup group_;
  std::int64_t group_revision_ = 0;
  int group_writes_ = 0;  // This counts those with an unknown outcome.
};

}  // namespace

std::unique_ptr<Link> make_etcd_link(Runtime& runtime, EtcdLinkOptions options,
                                     Link::Handlers handlers) {
  return std::make_unique<EtcdLink>(runtime, std::move(options), std::move(handlers));
}

}  // namespace dexlock
