#include "client/backends/cas/cas_link.hpp"

#include <utility>

#include "client/backends/cas/cas_admin.hpp"
#include "client/backends/cas/cas_locks.hpp"
#include "client/backends/cas/cas_page.hpp"
#include "client/backends/cas/cas_write_check.hpp"
#include "client/backends/cas/failover_wait.hpp"
#include "client/backends/cas/timed_store.hpp"
#include "client/ops/lost_writes.hpp"
#include "os/alive.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

// A new link that is waiting for its credentials does not count as silent for this long.
constexpr std::chrono::seconds kFirstCasLogin{9};

// Every handler of the link's owner is posted, so the owner cannot close the link in mid-call.
class CasLink final : public Link {
 public:
  CasLink(Runtime& runtime, CasLinkOptions options, Handlers handlers)
      : runtime_(runtime),
        options_(std::move(options)),
        handlers_(std::move(handlers)),
        client_(CasClient::of(options_.shared)) {
    if (client_->mailbox.empty()) {
      client_->mailbox = std::string(runtime.new_client_id().text);
      client_->root_watch.drift_ppm = runtime.drift_ppm();
    }
  }
  ~CasLink() override { close(); }

  void open() override {
    close();
    auto store = options_.make_store();
    if (!store) {
      go_down(store.error());
      return;
    }
    store_ =
        std::make_unique<TimedCasStore>(runtime_, *client_, std::move(*store), timing_handlers());
    store_->set_role(client_->role());
    catalog_.emplace(
        runtime_, *store_, *handlers_.call_delay, client_->root_watch,
        CasCatalog::Options{options_.max_timeout,
                            !options_.looks && !options_.must_exist && !client_->has_seen_group,
                            [this](std::chrono::milliseconds from) { report_raise(from); },
                            [this] { wait_->join(); }});
    confirmation_.emplace(runtime_, *store_, *catalog_);
    spans_.emplace(runtime_, *catalog_, client_->root_watch, options_.link_state);
    place_.emplace(runtime_, *store_, *catalog_, *confirmation_, *spans_, *client_, options_.shown,
                   options_.max_timeout, options_.capabilities, options_.wording);
    locks_.emplace(*place_);
    wait_.emplace(*place_);
    read_root(
        [this](const Result<void>& done) { done ? check_first_use() : go_down(done.error()); });
  }

  void prepare_for_lease(const std::string& name) override {
    if (store_ && !options_.looks) {
      if (!options_.must_exist) {  // This may write a probe before the group is known.
        store_->prepare_for_writes();
      }
      locks_->read_early(name);
    }
  }

  void close() override {
    alive_.forget();
    earlier_answers_ = progress();
    store_.reset();
    wait_.reset();
    locks_.reset();
    place_.reset();
    spans_.reset();
    confirmation_.reset();
    catalog_.reset();
  }

  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    if (is_member(where)) {
      client_->has_seen_group = true;
      client_->has_waited |= std::holds_alternative<Post>(request);
      if ((asks_for_lease(request) || std::holds_alternative<Heartbeat>(request)) &&
          !std::exchange(client_->takes_locks, true)) {
        wait_->join();
      }
      locks_->ask(name, request, posted_reply(std::move(handler)));
    } else {
      posted_reply(std::move(handler))(not_member());
    }
  }

  void change_group(const GroupStep& step, GroupHandler handler) override {
    if (!store_) {
      return;
    }
    const bool activates = step.kind == GroupStep::Kind::activate;
    catalog_->change_root(
        [id = step.group.id, activates](CasRoot& root) {
          root.group = root.group.empty() ? id : root.group;
          root.active = root.active || (activates && root.group == id);
        },
        [this, reply = posted<Result<Group>>(std::move(handler))](const Result<void>& done) {
          const auto group = stored_group();
          if (done && group) {
            reply(*group);
          } else {
            reply(std::unexpected(
                named(done ? Error{Errc::store_gone, "it has no locks yet"} : done.error())));
          }
        });
  }

  [[nodiscard]] std::uint64_t progress() const override {
    return earlier_answers_ + (store_ ? store_->answers() : 0);
  }

  [[nodiscard]] std::string instead_of_greeting() const override {
    const std::string why = store_ ? store_->why_waiting() : "";
    return why.empty() ? why : ": " + why;
  }

  [[nodiscard]] std::string why_blocked() const override {
    const std::string why = wait_ ? wait_->text() : "";
    return why.empty() ? why : options_.shown + ": " + why;
  }

  std::string announce_span(std::chrono::milliseconds span) override {
    if (!catalog_ || !catalog_->root() || is_in_use(*catalog_->root(), span) ||
        catalog_->root()->spans->state == SpansInUse::State::growing) {
      return {};
    }
    // If an announcement is overdue, no client stays for long enough, so a library has to wait too.
    const SpansInUse& in_use = *catalog_->root()->spans;
    const bool is_overdue =
        in_use.state == SpansInUse::State::announced &&
        std::chrono::abs(place_->wall_time() - in_use.raised_at) > 2 * kAnnouncementTime;
    if (!is_overdue && !ignores_limits_after_failover()) {
      return {};
    }
    spans_->raise(span, [](const Result<void>&) {});
    return named(spans_->refusal()).text;
  }

  [[nodiscard]] FailoverSettings failover_settings() const override {
    if (!catalog_ || options_.max_timeout.count() == 0) {
      return {};
    }
    const CasRoot root = covering(catalog_->root().value_or(CasRoot{}), options_.max_timeout);
    return {.lossless = root.lossless, .wait = root.longest};
  }

  void ask(const Question& question, ToldHandler handler) override {
    if (store_) {
      const ToldHandler reply = posted<Told>(std::move(handler));
      std::visit([&](const auto& asked) { answer(asked, reply); }, question);
    }
  }

  std::unique_ptr<ExternalAdmin> admin(const AdminWait& wait) override {
    return make_cas_admin(*place_, *wait_, alive_.watch(), wait);
  }

  void watch(const Where& where, const std::string& name, const ClientId& client,
             AnswerHandler handler) override {
    if (is_member(where)) {
      locks_->watch(name, client, posted<Answer>(std::move(handler)));
    }
  }

  void unwatch(const std::string& name, const ClientId& client) override {
    if (locks_) {
      locks_->unwatch(name, client);
    }
  }

 private:
  template <class Value, class Handler>
  std::function<void(Value)> posted(Handler handler) {
    return [this, handler = std::move(handler)](Value value) {
      runtime_.post(alive_.only(
          [handler, value = std::move(value)]() mutable { handler(std::move(value)); }));
    };
  }

  // A request has only one reply, so its handler need not be copied.
  ReplyHandler posted_reply(ReplyHandler handler) {
    return [this, handler = std::move(handler)](Reply&& reply) mutable {
      runtime_.post([alive = alive_.watch(), handler = std::move(handler),
                     reply = std::move(reply)]() mutable {
        if (*alive) {
          handler(std::move(reply));
        }
      });
    };
  }

  [[nodiscard]] Error named(const Error& error) const {
    return {error.code, options_.shown + ": " + error.text};
  }
  [[nodiscard]] Handlers timing_handlers() {
    Handlers timing{.call_delay = handlers_.call_delay, .longest_wait = handlers_.longest_wait};
    if (handlers_.on_silent) {
      timing.on_silent = [this, opened = runtime_.steady_now()](const Error& silence) {
        if (store_->awaits_credentials() && runtime_.steady_now() < opened + kFirstCasLogin) {
          return;
        }
        const std::string why = store_->why_waiting();
        posted<Error>(handlers_.on_silent)(named({silence.code, why.empty() ? silence.text : why}));
      };
    }
    return timing;
  }
  void report_raise(std::chrono::milliseconds from) const {
    if (options_.on_warning) {
      options_.on_warning(options_.shown +
                          ": this client's max_timeout has raised the wait after a failover from " +
                          duration_text(from) + " to " + duration_text(options_.max_timeout) +
                          "; to undo that, lower max_timeout in the URL on all clients, and run "
                          "dex-lock database --failover-wait");
    }
  }
  void go_down(const Error& why) { posted<Error>(handlers_.on_down)(named(why)); }

  [[nodiscard]] std::optional<Group> stored_group() const {
    const auto& root = catalog_->root();
    return root && !root->group.empty()
               ? std::optional(
                     Group{.id = root->group, .epoch = root->epoch, .members = {root->incarnation}})
               : std::nullopt;
  }

  [[nodiscard]] bool is_member(const Where& where) const {
    return place_ && place_->is_member(where);
  }
  [[nodiscard]] Fault not_member() const { return other_group_fault(options_.shown); }

  void read_root(const CasStore::Handler<void>& handler) {
    catalog_->refresh(
        CasCatalog::Use::read, runtime_.steady_now(), [this, handler](const Result<void>& done) {
          done&& options_.looks ? wait_->read([handler] { handler({}); }) : handler(done);
        });
  }

  // Locks are written only under an active root. If a root that is read after a lock was listed is
  // still unused, the original root has therefore been lost.
  void check_first_use() { catalog_->is_root_unused() ? look_for_locks({}) : greet(false); }

  void look_for_locks(const std::string& cursor) {
    store_->list({.cursor = cursor}, [this](const Result<CasStore::Page>& found) {
      if (found && found->keys.empty() && !found->next.empty()) {
        look_for_locks(found->next);
      } else if (found && !found->keys.empty()) {
        catalog_->distrust_root();
        read_root([this](const Result<void>& done) {
          done ? greet(catalog_->is_root_unused()) : go_down(done.error());
        });
      } else if (found || found.error().code == Errc::store_gone ||
                 must_correct(found.error().code)) {
        greet(false);  // The table may not exist yet, and locking needs no permission to list.
      } else {
        go_down(found.error());
      }
    });
  }

  void greet(bool has_lost_root) {
    const CasRoot root = catalog_->root().value_or(CasRoot{});
    place_->epoch = root.epoch;
    posted<LinkGreeting>(handlers_.on_greeting)(
        {.identity = {.incarnation = root.incarnation,
                      .proposed = stored_group(),
                      .active = root.active ? std::optional(root.group) : std::nullopt,
                      .has_lost_root = has_lost_root},
         .format = options_.format,
         .sync = "commit",
         .boot = "-",
         .directory = options_.shown,
         .store = {.renewals_compete = true}});
  }

  // Returns a handler that reports an error, and otherwise replies with the result of `convert`.
  template <class Convert>
  auto replying(const ToldHandler& reply, Convert convert) {
    return [this, reply, convert](const auto& result) {
      reply(result ? Told(convert(result)) : Told(place_->fault_of(result.error())));
    };
  }

  template <class Convert>
  void inspect(const Where& where, const std::string& name, const ToldHandler& reply,
               Convert convert) {
    if (!is_member(where)) {
      reply(not_member());
      return;
    }
    locks_->inspect(name, [reply, convert](const auto& lock) {
      reply(lock ? Told(convert(**lock)) : Told(lock.error()));
    });
  }

  void answer(const OneOf<AskFacts, CloseToNewNames, ReadSealed, LoadRecords, BriefBeats,
                          PruneRequest> auto& /*refused*/,
              const ToldHandler& reply) {
    reply(Fault{FaultKind::refused, options_.shown + ": this server does not support the query"});
  }
  void answer(const Ping& /*asked*/, const ToldHandler& reply) {
    catalog_->distrust_root();
    read_root(replying(reply, [](const auto&) { return Pong{}; }));
  }
  void answer(const TryCommit& /*asked*/, const ToldHandler& reply) {
    check_cas_writing(*place_, replying(reply, [](const auto& took) { return *took; }));
  }
  void answer(const ListLocks& asked, const ToldHandler& reply) {
    read_cas_page(*place_, asked, reply);
  }
  void answer(const ListKeys& /*asked*/, const ToldHandler& reply) {
    list_lock_names(*store_,
                    replying(reply, [](const auto& names) { return Keys{.names = *names}; }));
  }
  void answer(const ListHolds& asked, const ToldHandler& reply) {
    inspect(asked.where, asked.key, reply,
            [](const StoredLock& lock) { return PastHolds{lock.history.holds()}; });
  }
  void answer(const AskQuiet& asked, const ToldHandler& reply) {
    inspect(asked.where, asked.key, reply, [this](const StoredLock& lock) {
      const auto quiet = place_->wall_time() - lock.active_at;
      return quiet < -std::chrono::seconds(1)
                 ? Told(Fault{FaultKind::refused, "the holder's clock is ahead"})
                 : Told(Quiet{std::max(quiet, std::chrono::milliseconds(0))});
    });
  }

  Runtime& runtime_;
  const CasLinkOptions options_;
  const Handlers handlers_;
  const std::shared_ptr<CasClient> client_;
  std::unique_ptr<TimedCasStore> store_;
  std::optional<CasCatalog> catalog_;
  std::optional<WaitConfirmation> confirmation_;
  std::optional<SpanRaise> spans_;
  std::optional<CasPlace> place_;
  std::optional<CasLocks> locks_;
  std::optional<FailoverWait> wait_;
  std::uint64_t earlier_answers_ = 0;
  Alive alive_;
};

}  // namespace

std::unique_ptr<Link> make_cas_link(Runtime& runtime, CasLinkOptions options,
                                    Link::Handlers handlers) {
  return std::make_unique<CasLink>(runtime, std::move(options), std::move(handlers));
}

}  // namespace dexlock
