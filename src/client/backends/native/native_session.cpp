#include "client/backends/native/native_session.hpp"

#include <algorithm>
#include <deque>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/fields.hpp"
#include "protocol/wire/reply_line.hpp"
#include "protocol/wire/self_report.hpp"
#include "protocol/wire/sent_write.hpp"

namespace dexlock {
namespace {

class NativeSession final : public Conversation {
 public:
  NativeSession(Write write, std::string server)
      : write_(std::move(write)), server_(std::move(server)) {}

  void request(const Where& where, const std::string& name, const Request& request,
               Link::ReplyHandler handler) override {
    const std::uint32_t id = next_number();
    if (where_ != where) {
      where_ = where;
      where_text_ = where_text(where);
    }
    auto sent = format_write(request);
    set_request_line(line_, id, where_text_, name, request,
                     sent ? std::string_view(sent->arguments) : "");
    requested_.push_back({id, std::move(handler), std::move(sent)});
    write_(line_);
  }

  void change_group(const GroupStep& step, Link::GroupHandler handler) override {
    const Group& group = step.group;
    send(line_of(step), [this, group, handler = std::move(handler)](const ServerReply& reply) {
      const auto* stands = std::get_if<GroupStands>(&reply);
      if (std::holds_alternative<Activated>(reply) ||
          (stands != nullptr && stands->group == group.id && stands->epoch == group.epoch &&
           stands->members == group.members)) {
        handler(group);
      } else if (stands != nullptr) {
        handler(Group{.id = stands->group, .epoch = stands->epoch, .members = stands->members});
      } else {
        const auto* fault = std::get_if<Fault>(&reply);
        handler(fail(fault != nullptr && fault->kind == FaultKind::busy ? Errc::store_busy
                                                                        : Errc::store_damaged,
                     server_ + ": its store cannot join the group: " +
                         (fault != nullptr ? fault->text : "no answer")));
      }
    });
  }

  void ask(const Question& question, Link::ToldHandler handler) override {
    if (const auto* load = std::get_if<LoadRecords>(&question)) {
      load_records(*load, std::move(handler));
      return;
    }
    if (std::holds_alternative<TryCommit>(question)) {
      send(AskFacts{}, [this, handler = std::move(handler)](const ServerReply& reply) {
        handler(test_write_in(reply));
      });
      return;
    }
    const std::optional<ClientLine> line = line_of(question);
    send(line.value_or(Ping{}), [this, told = !line, all = std::make_shared<Keys>(),
                                 sealed = std::make_shared<SealedRecords>(),
                                 handler = std::move(handler)](ServerReply&& reply) {
      if (auto* some = std::get_if<SealedRecords>(&reply)) {
        progress_ += some->records.size();
        std::ranges::move(some->records, std::back_inserter(sealed->records));
        if (!some->part) {
          sealed->more = some->more;
          handler(std::move(*sealed));
        }
      } else if (auto* keys = std::get_if<Keys>(&reply)) {
        if (all->names.size() <= kNamesToldMax) {
          progress_ += keys->names.size();
          std::ranges::move(keys->names, std::back_inserter(all->names));
        }
        if (!keys->more) {
          handler(all->names.size() <= kNamesToldMax ? Told(std::move(*all))
                                                     : too_many_names(server_));
        }
      } else if (const auto* holds = std::get_if<PastHolds>(&reply)) {
        handler(*holds);
      } else if (const auto* facts = std::get_if<ServerFacts>(&reply)) {
        handler(*facts);
      } else if (const auto* quiet = std::get_if<Quiet>(&reply)) {
        handler(*quiet);
      } else if (const auto* noted = std::get_if<BeatsNoted>(&reply)) {
        handler(*noted);
      } else if (const auto* pruned = std::get_if<PruneReply>(&reply)) {
        handler(*pruned);
      } else if (std::holds_alternative<Pong>(reply) && !told) {
        handler(Pong{});
      } else {
        handler(fault_in(reply, "this server does not support the query"));
      }
    });
  }

  [[nodiscard]] std::uint64_t progress() const override { return progress_; }

  void watch(const Where& where, const std::string& name, const ClientId& client,
             Link::AnswerHandler handler) override {
    unwatch(name, client);
    const std::uint32_t id = next_number();
    watched_[{name, client.text}] = id;
    watches_[id] = std::move(handler);
    write_(request_line({id, Watch{where, name, client, /*brief=*/true}}));
  }

  void unwatch(const std::string& name, const ClientId& client) override {
    const auto at = watched_.find({name, client.text});
    if (at == watched_.end()) {
      return;
    }
    const std::uint32_t watch = at->second;
    watched_.erase(at);
    watches_[watch] = nullptr;  // what is under way is passed over
    send(Unwatch{watch}, [this, watch](const ServerReply&) { watches_.erase(watch); });
  }

  bool on_line(std::string_view line) override {
    if (on_acceptance(line)) {
      return true;
    }
    auto parsed = parse_reply_line(line);
    if (!parsed) {
      parsed = NumberedReply{
          parsed.error().id,
          Fault{FaultKind::refused, "sent an invalid response: " + parsed.error().text}};
    }
    auto& [id, reply] = *parsed;
    if (const auto watch = watches_.find(id); watch != watches_.end()) {
      const auto* answer = std::get_if<Answer>(&reply);
      if (answer != nullptr && watch->second) {
        const Link::AnswerHandler handler = watch->second;  // it may end the watch
        handler(*answer);
      }
      return true;
    }
    const auto at = expected_.find(id);
    if (at == expected_.end()) {
      return on_reply(id, std::move(reply));
    }
    const auto* keys = std::get_if<Keys>(&reply);
    const auto* sealed = std::get_if<SealedRecords>(&reply);
    Handler handler;
    if ((keys != nullptr && keys->more) || (sealed != nullptr && sealed->part)) {
      handler = at->second;
    } else {
      handler = std::move(at->second);
      expected_.erase(at);
    }
    handler(std::move(reply));
    return true;
  }

 private:
  using Handler = std::function<void(ServerReply&&)>;

  struct Requested {
    std::uint32_t id = 0;
    Link::ReplyHandler handler;
    std::shared_ptr<const SentWrite> write;
  };

  struct Load {
    Where where;
    bool all = false;  // still to be said
    std::size_t unanswered = 0;
    std::optional<Fault> fault;
    Link::ToldHandler handler;
  };

  // Returns false unless the line is the usual reply to the oldest request, and that is a write.
  bool on_acceptance(std::string_view line) {
    if (requested_.empty() || !requested_.front().write ||
        take_number(line, kSmallNumberMax) != requested_.front().id || !line.starts_with(' ')) {
      return false;
    }
    Reply reply;
    if (!read_acceptance(line.substr(1), *requested_.front().write, boot_,
                         std::get<Answer>(reply))) {
      return false;
    }
    const Link::ReplyHandler handler = std::move(requested_.front().handler);
    requested_.pop_front();
    handler(std::move(reply));
    return true;
  }

  // Servers answer these in order, unless they refuse one.
  bool on_reply(std::uint32_t id, ServerReply&& reply) {
    const auto at = std::ranges::find(requested_, id, &Requested::id);
    if (at == requested_.end()) {
      return false;
    }
    if (const auto* answer = std::get_if<Answer>(&reply)) {
      boot_ = answer->state.boot;
    }
    const Link::ReplyHandler handler = std::move(at->handler);
    requested_.erase(at);
    handler(as_reply(std::move(reply)));
    return true;
  }

  [[nodiscard]] Reply as_reply(ServerReply&& reply) const {
    if (auto* answer = std::get_if<Answer>(&reply)) {
      return std::move(*answer);
    }
    return fault_in(reply, "sent a response that does not match the request");
  }

  // Returns the server's own fault if `reply` is one, and otherwise a refusal with that text.
  [[nodiscard]] Fault fault_in(const ServerReply& reply, const char* otherwise) const {
    const auto* fault = std::get_if<Fault>(&reply);
    return fault != nullptr ? Fault{fault->kind, server_ + ": " + fault->text}
                            : Fault{FaultKind::refused, server_ + ": " + otherwise};
  }

  // A server makes a test write before it reports its facts, and does not say how long that took.
  // If the facts include no report, the free space is the only evidence.
  [[nodiscard]] Told test_write_in(const ServerReply& reply) const {
    const auto* facts = std::get_if<ServerFacts>(&reply);
    if (facts == nullptr) {
      return fault_in(reply, "sent a response that does not match the request");
    }
    if (const auto denial = denial_of(*facts)) {
      return Fault{FaultKind::denied, server_ + ": " + *denial};
    }
    const auto report = self_report_of(*facts);
    const std::string problem = report                    ? report->problem
                                : facts->free_bytes == 0U ? "its disk is full; free up some space"
                                                          : "";
    // The problem may be a missing vote, and `full` would keep reconfigure from restoring it.
    return problem.empty() ? Told(CommitTook{})
                           : Fault{FaultKind::refused, server_ + ": " + problem};
  }

  // That this was all is said once everything is stored.
  void load_records(const LoadRecords& asked, Link::ToldHandler handler) {
    const auto load = std::make_shared<Load>(
        Load{.where = asked.where, .all = asked.all, .handler = std::move(handler)});
    const auto lines = request_lines(asked.where, asked.records, [&] {
      return expect([this, load](ServerReply&& reply) { on_loaded(load, reply); });
    });
    load->unanswered = lines.size();
    std::ranges::for_each(lines, write_);
  }

  void on_loaded(const std::shared_ptr<Load>& load, const ServerReply& reply) {
    if (!std::holds_alternative<Pong>(reply)) {
      load->fault = fault_in(reply, "cannot copy the locks to this server");
    }
    if (--load->unanswered > 0) {
      return;
    }
    if (load->fault) {
      load->handler(*load->fault);
    } else if (std::exchange(load->all, false)) {
      load->unanswered = 1;
      send(LoadRecords{.where = load->where, .all = true},
           [this, load](ServerReply&& last) { on_loaded(load, last); });
    } else {
      load->handler(Pong{});
    }
  }

  static ClientLine line_of(const GroupStep& step) {
    const Group& group = step.group;
    switch (step.kind) {
      case GroupStep::Kind::propose:
        return ProposeGroup{group.id, group.epoch, group.members};
      case GroupStep::Kind::enter:
        return EnterGroup{group};
      case GroupStep::Kind::begin:
        return BeginEpoch{group.id, group.epoch};
      default:
        return ActivateGroup{group.id, group.epoch};
    }
  }

  // Nothing: it is no question to a server.
  static std::optional<ClientLine> line_of(const Question& question) {
    return std::visit(
        []<class Asked>(const Asked& asked) -> std::optional<ClientLine> {
          if constexpr (OneOf<Asked, TryCommit>) {
            return std::nullopt;
          } else if constexpr (OneOf<Asked, ListLocks>) {
            return ListKeys{asked.where};  // The reads that follow are pipelined.
          } else {
            return ClientLine(asked);
          }
        },
        question);
  }

  std::uint32_t next_number() {
    do {
      next_ = next_ == INT32_MAX ? 1 : next_ + 1;
    } while (watches_.contains(next_));
    return next_;
  }

  std::uint32_t expect(Handler handler) {
    const std::uint32_t id = next_number();
    expected_.insert_or_assign(id, std::move(handler));
    return id;
  }

  void send(ClientLine line, Handler handler) {
    const std::uint32_t id = expect(std::move(handler));
    write_(request_line({id, std::move(line)}));
  }

  Write write_;
  std::string server_;
  std::string line_;  // the latest request; its room serves the next one
  std::optional<Where> where_;
  std::string where_text_;
  BootId boot_;  // The latest answer had this boot ID.
  std::uint32_t next_ = 0;
  std::uint64_t progress_ = 0;
  std::deque<Requested> requested_;                       // by request()
  std::map<std::uint32_t, Handler> expected_;             // all else
  std::map<std::uint32_t, Link::AnswerHandler> watches_;  // empty: ended, its end not yet answered
  std::map<std::pair<std::string, std::string>, std::uint32_t> watched_;  // by lock and client
};

}  // namespace

std::unique_ptr<Conversation> make_native_session(Conversation::Write write, std::string server) {
  return std::make_unique<NativeSession>(std::move(write), std::move(server));
}

}  // namespace dexlock
