#include "client/link/cas/cas_link.hpp"

#include <algorithm>
#include <utility>

#include "client/link/cas/cas_locks.hpp"
#include "client/link/cas/cas_pruning.hpp"
#include "lock/lock_name.hpp"
#include "system/alive.hpp"

namespace dexlock {
namespace {

// Every handler of the link's owner is posted, so the owner cannot close the link in mid-call.
class CasLink final : public Link {
 public:
  CasLink(Runtime& runtime, CasLinkOptions options, Handlers handlers)
      : runtime_(runtime),
        options_(std::move(options)),
        handlers_(std::move(handlers)),
        mailbox_(runtime.new_client_id().text) {}
  ~CasLink() override { close(); }

  void open() override {
    close();
    auto store = options_.make_store();
    if (!store) {
      go_down(store.error());
      return;
    }
    store_ = std::move(*store);
    catalog_.emplace(runtime_, *store_, CasCatalog::Options{options_.max_timeout, !options_.looks});
    place_.emplace(runtime_, *store_, *catalog_, options_.shown, mailbox_, options_.max_timeout);
    locks_.emplace(*place_);
    catalog_->refresh([this](const Result<void>& done) { done ? greet() : go_down(done.error()); });
  }

  void close() override {
    alive_.forget();
    store_.reset();
    locks_.reset();
    place_.reset();
    catalog_.reset();
  }

  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    if (is_member(where)) {
      locks_->ask(name, request, posted<Reply>(std::move(handler)));
    } else {
      posted<Reply>(std::move(handler))(not_member());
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

  [[nodiscard]] std::uint64_t progress() const override { return progress_; }

  void ask(const Question& question, ToldHandler handler) override {
    if (store_) {
      const ToldHandler reply = posted<Told>(std::move(handler));
      std::visit([&](const auto& asked) { answer(asked, reply); }, question);
    }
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

  [[nodiscard]] Error named(const Error& error) const {
    return {error.code, options_.shown + ": " + error.text};
  }
  void go_down(const Error& why) { posted<Error>(handlers_.on_down)(named(why)); }
  [[nodiscard]] Fault not_member() const {
    return {FaultKind::not_member, options_.shown + ": belongs to another group"};
  }

  [[nodiscard]] std::optional<Group> stored_group() const {
    const auto& root = catalog_->root();
    return root && !root->group.empty()
               ? std::optional(Group{.id = root->group, .members = {root->incarnation}})
               : std::nullopt;
  }

  [[nodiscard]] bool is_member(const Where& where) const {
    const CasRoot* root = catalog_ && catalog_->root() ? &*catalog_->root() : nullptr;
    return root != nullptr && root->active && root->group == where.group &&
           root->incarnation == where.incarnation && where.epoch == Epoch{1};
  }

  void greet() {
    const CasRoot root = catalog_->root().value_or(CasRoot{});
    posted<LinkGreeting>(handlers_.on_greeting)(
        {.identity = {.incarnation = root.incarnation,
                      .proposed = stored_group(),
                      .active = root.active ? std::optional(root.group) : std::nullopt},
         .format = options_.format,
         .sync = "commit",
         .boot = "-",
         .directory = options_.shown});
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

  [[nodiscard]] std::chrono::milliseconds quiet_time(const StoredLock& lock) const {
    return std::max(place_->wall_time() - lock.active_at, std::chrono::milliseconds(0));
  }

  void answer(const auto& /*unsupported*/, const ToldHandler& reply) {
    reply(Fault{FaultKind::refused, options_.shown + ": this server does not support the query"});
  }
  void answer(const Ping& /*asked*/, const ToldHandler& reply) {
    store_->read(std::string(kCasRootKey), replying(reply, [](const auto&) { return Pong{}; }));
  }
  void answer(const ExamineStore& /*asked*/, const ToldHandler& reply) {
    store_->examine(replying(reply, [](const auto& found) { return StoreFindings{*found}; }));
  }
  void answer(const DeclareRestored& asked, const ToldHandler& reply) {
    catalog_->change_root(
        [asked](CasRoot& root) { root = after_restore(std::move(root), asked.above.value); },
        replying(reply, [](const auto&) { return Pong{}; }));
  }
  void answer(const ListKeys& /*asked*/, const ToldHandler& reply) {
    list_from({}, std::make_shared<Keys>(), reply);
  }
  void answer(const ListHolds& asked, const ToldHandler& reply) {
    inspect(asked.where, asked.key, reply,
            [](const StoredLock& lock) { return PastHolds{lock.history.holds()}; });
  }
  void answer(const AskQuiet& asked, const ToldHandler& reply) {
    inspect(asked.where, asked.key, reply,
            [this](const StoredLock& lock) { return Quiet{quiet_time(lock)}; });
  }
  void answer(const PruneRequest& asked, const ToldHandler& reply) {
    if (!is_member(asked.where)) {
      reply(not_member());
    } else if (const auto* idle = std::get_if<ReadIdleTimes>(&asked.step)) {
      read_idle_times(std::make_shared<const ReadIdleTimes>(*idle), {}, reply);
    } else if (const auto* remove = std::get_if<RemoveRecords>(&asked.step)) {
      remove_cas_locks(*place_, *remove, reply);
    } else {
      answer(asked.step, reply);
    }
  }

  void read_idle_times(const std::shared_ptr<const ReadIdleTimes>& step, PruneReply found,
                       const ToldHandler& reply) {
    if (found.numbers.size() == step->names.size()) {
      reply(std::move(found));
      return;
    }
    locks_->inspect(step->names[found.numbers.size()], [=, this](const auto& lock) mutable {
      if (!lock) {
        reply(lock.error());
        return;
      }
      const auto idle = std::chrono::floor<std::chrono::seconds>(quiet_time(**lock)).count();
      found.numbers.push_back(
          static_cast<std::uint32_t>(std::min<std::int64_t>(idle, kIdleSecondsMax)));
      runtime_.post(alive_.only([=, this] { read_idle_times(step, found, reply); }));
    });
  }

  void list_from(const std::string& cursor, const std::shared_ptr<Keys>& keys,
                 const ToldHandler& reply) {
    store_->list(cursor, [this, keys, reply](const Result<CasStore::Page>& page) {
      if (!page) {
        reply(place_->fault_of(page.error()));
        return;
      }
      ++progress_;
      for (const std::string& key : page->keys) {
        if (key.starts_with(kCasLockPrefix) && LockName::parse(key.substr(kCasLockPrefix.size()))) {
          keys->names.push_back(key.substr(kCasLockPrefix.size()));
        }
      }
      if (keys->names.size() > kNamesToldMax) {
        reply(too_many_names(options_.shown));
      } else if (!page->next.empty()) {
        list_from(page->next, keys, reply);
      } else {
        std::ranges::sort(keys->names);
        keys->names.erase(std::ranges::unique(keys->names).begin(), keys->names.end());
        reply(std::move(*keys));
      }
    });
  }

  Runtime& runtime_;
  const CasLinkOptions options_;
  const Handlers handlers_;
  const std::string mailbox_;
  std::unique_ptr<CasStore> store_;
  std::optional<CasCatalog> catalog_;
  std::optional<CasPlace> place_;
  std::optional<CasLocks> locks_;
  std::uint64_t progress_ = 0;
  Alive alive_;
};

}  // namespace

std::unique_ptr<Link> make_cas_link(Runtime& runtime, CasLinkOptions options,
                                    Link::Handlers handlers) {
  return std::make_unique<CasLink>(runtime, std::move(options), std::move(handlers));
}

}  // namespace dexlock
