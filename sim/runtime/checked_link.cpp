#include "sim/runtime/checked_link.hpp"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/wire/brief_beats.hpp"
#include "protocol/wire/line_fields.hpp"
#include "sim/base/message_text.hpp"
#include "sim/judge/checked_name.hpp"
#include "sim/runtime/process.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {
namespace {

class CheckedLink final : public ForwardingLink {
 public:
  CheckedLink(Process& process, const LinkFactory& make_inner, Handlers handlers)
      : ForwardingLink(make_inner, std::move(handlers)), process_(process), sim_(process.sim()) {}

  void open() override {
    if (process_.alive()) {
      ForwardingLink::open();
    }
  }

  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    if (!process_.survives_output()) {
      return;
    }
    RegisterCheckers& checkers = checkers_for(where, name);
    checkers.on_sent(peer_, request);
    ForwardingLink::request(where, name, request,
                            [this, &checkers, peer = peer_, sent = SentRequest::of(request),
                             handler = std::move(handler)](Reply&& reply) {
                              on_reply(checkers, peer, sent, reply);
                              handler(std::move(reply));
                            });
  }

  void watch(const Where& where, const std::string& name, const ClientId& client,
             AnswerHandler handler) override {
    if (!process_.alive()) {
      return;
    }
    RegisterCheckers& checkers = checkers_for(where, name);
    ForwardingLink::watch(
        where, name, client,
        [this, &checkers, peer = peer_, handler = std::move(handler)](const Answer& news) {
          on_reply(checkers, peer, {}, news);
          if (process_.alive()) {  // Otherwise unwatch() was dropped, and the watcher may be gone.
            handler(news);
          }
        });
  }

  void unwatch(const std::string& name, const ClientId& client) override {
    if (process_.alive()) {
      ForwardingLink::unwatch(name, client);
    }
  }

  void change_group(const GroupStep& step, GroupHandler handler) override {
    if (!process_.survives_output()) {
      return;
    }
    if (process_.on_group_step) {
      process_.on_group_step(step);
    }
    ForwardingLink::change_group(step, std::move(handler));
  }

  void ask(const Question& question, ToldHandler handler) override {
    if (!process_.survives_output()) {
      return;
    }
    if (const auto* brief = std::get_if<BriefBeats>(&question)) {
      for (const ListedBeat& beat :
           parse_brief_beats(brief->list).value_or(std::vector<ListedBeat>())) {
        RegisterCheckers& checkers = checkers_for(brief->where, std::string(beat.name));
        checkers.evictions.on_beat_sent(parse_token(beat.token).value_or(FencingToken{}), beat.beat,
                                        peer_.members, sim_.now());
      }
    }
    ForwardingLink::ask(question, std::move(handler));
  }

 private:
  void on_greeting(const LinkGreeting& greeting) override {
    greeted_ = greeting.identity.proposed;
    checkers_ = nullptr;
    ForwardingLink::on_greeting(greeting);
  }

  void on_down(Error why) override {
    if (process_.alive()) {
      sim_.trace([&] { return process_.name() + " loses " + why.text; });
    }
    ForwardingLink::on_down(std::move(why));
  }

  // Also sets `peer_`.
  RegisterCheckers& checkers_for(const Where& where, const std::string& name) {
    if (checkers_ == nullptr || where != where_ || name != name_) {
      where_ = where;
      name_ = name;
      checkers_ = &sim_.checkers.register_of(where.group, checked_name(name, where.epoch));
      peer_ = sim_.checkers.peer_at(where);
      peer_.process = process_.number();
      // The client counts a majority of the members that the server has named.
      if (greeted_ && greeted_->epoch == where.epoch) {
        peer_.members = greeted_->members.size();
      }
    }
    return *checkers_;
  }

  void on_reply(RegisterCheckers& checkers, const Peer& peer, const SentRequest& sent,
                const Reply& reply) {
    if (!process_.alive()) {
      return;
    }
    sim_.trace([&] {
      return process_.name() + " <- member " + std::to_string(peer.member) + ' ' +
             reply_text(reply);
    });
    if (const auto* answer = std::get_if<Answer>(&reply)) {
      sim_.log.mix(static_cast<std::uint64_t>(answer->verdict) ^
                   (answer->state.promised.round << 8U));
      checkers.on_received(peer, sent, *answer);
    }
  }

  Process& process_;
  Simulation& sim_;
  std::optional<Group> greeted_;
  // These describe the latest request.
  Where where_;
  std::string name_;
  RegisterCheckers* checkers_ = nullptr;
  Peer peer_;
};

}  // namespace

std::unique_ptr<Link> make_checked_link(Process& process, const LinkFactory& make_inner,
                                        Link::Handlers handlers) {
  return std::make_unique<CheckedLink>(process, make_inner, std::move(handlers));
}

}  // namespace dexlock::sim
