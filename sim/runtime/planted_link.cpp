#include "sim/runtime/planted_link.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/backends/ssh/rules/shell_acceptor.hpp"
#include "os/alive.hpp"
#include "protocol/record/change.hpp"
#include "protocol/record/extra_texts.hpp"
#include "protocol/record/handover_boots.hpp"
#include "protocol/record/longer_terms.hpp"
#include "sim/runtime/process.hpp"
#include "sim/runtime/server.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {
namespace {

class PlantedLink final : public ForwardingLink {
 public:
  PlantedLink(Process& process, const Config& config, const LinkFactory& make_inner,
              Handlers handlers)
      : ForwardingLink(make_inner, std::move(handlers)),
        process_(process),
        sim_(process.sim()),
        listed_(shown_names(config)) {
    process_.planted_links.push_back(this);
  }
  ~PlantedLink() override { std::erase(process_.planted_links, this); }

  void close() override {
    alive_.forget();
    pending_.clear();
    ForwardingLink::close();
  }

  void request(const Where& where, const std::string& name, const Request& original,
               ReplyHandler handler) override {
    Request request = original;
    if (auto* beat = std::get_if<Heartbeat>(&request)) {
      if (acknowledges_itself(*beat, handler)) {
        return;
      }
      if (std::exchange(loses_heartbeat_, false)) {
        process_.post(alive_.only([handler = std::move(handler)] {
          handler(Fault{FaultKind::refused, "the heartbeat was lost"});
        }));
        return;
      }
      repeat_number(*beat);
    } else if (auto* accept = std::get_if<Accept>(&request)) {
      spoil(*accept);
      spoil_extensions(*accept);
      keep_operation_id(name, *accept);
      omit_crash(name, *accept);
      use_heirs_ballot(where, name, *accept);
      use_saved_promise(where, name, *accept);
    } else if (const auto* prepare = std::get_if<Prepare>(&request)) {
      prepared_ = prepare->ballot;
      silent_victim_ =
          prepare->intent == Intent::evict && prepare->beat == 0 ? prepare->victim : FencingToken{};
    }
    restore_job_marks(request);
    const std::uint64_t id = ++last_id_;
    pending_[id] = {request, sim_.now(), process_.now(), std::move(handler)};
    ForwardingLink::request(where, name, request, [this, id, where, name](Reply&& reply) {
      remember_token(where, name, reply);
      on_reply(id, std::move(reply));
    });
  }

  void watch(const Where& where, const std::string& name, const ClientId& client,
             AnswerHandler handler) override {
    ForwardingLink::watch(where, name, client, [this, handler = std::move(handler)](Answer news) {
      inspect(news);
      handler(news);
    });
  }

  void change_group(const GroupStep& step, GroupHandler handler) override {
    ForwardingLink::change_group(step, std::move(handler));
    if (sim_.planted(Plant::group_activated_unseen) && step.kind == GroupStep::Kind::propose) {
      ForwardingLink::change_group({step.server, GroupStep::Kind::activate, step.group},
                                   [](const Result<Group>&) {});
    }
  }

 private:
  struct Pending {
    Request request;
    Nanoseconds sent{};
    Instant sent_by_client;
    ReplyHandler handler;
  };

  // The host lists three of four servers, and the fourth is hidden from it.
  void on_greeting(const LinkGreeting& greeting) override {
    LinkGreeting shown = greeting;
    const auto& group = greeting.identity.proposed;
    has_grown_ = group && !group->before.empty() && group->before.size() < group->members.size();
    if (group && group->epoch > process_.latest_epoch) {
      process_.latest_epoch = group->epoch;
      process_.followed_at = process_.now();
    }
    if (sim_.planted(Plant::majority_off_by_one) && shown.identity.proposed) {
      for (const auto& server : sim_.servers) {
        if (std::ranges::find(listed_, server->address()) == listed_.end()) {
          std::erase(shown.identity.proposed->members, server->identity().incarnation);
        }
      }
    }
    ForwardingLink::on_greeting(shown);
  }

  [[nodiscard]] bool is_own(const Holder& holder) const {
    return holder.who.starts_with(process_.host().name() + '.');
  }

  void spoil(Accept& accept) const {
    const bool is_listed =
        std::ranges::any_of(accept.value->holders, [&](const Holder& one) { return is_own(one); });
    const Record& value = *accept.value;
    // An accept without a next ballot repairs a server, with a value that is already chosen.
    if (sim_.planted(Plant::done_job_forgotten) && is_listed && accept.next) {
      accept.value.edit().done.clear();
    } else if ((sim_.planted(Plant::plea_takes_lock) && value.newer &&
                value.newer->token == latest_token(value, Epoch{1}) && !is_listed) ||
               (sim_.planted(Plant::released_by_name) && !is_listed)) {
      accept.value.edit().holders.clear();
    } else if (sim_.planted(Plant::holder_forgotten)) {
      std::erase_if(accept.value.edit().holders, [&](const Holder& one) { return !is_own(one); });
    } else if (sim_.planted(Plant::token_not_raised) && is_listed && value.count > 1 &&
               value.holders.back().token == make_token(Epoch{1}, value.count)) {
      Record& changed = accept.value.edit();
      --changed.count;
      --changed.holders.back().token.value;
    }
  }

  void spoil_extensions(Accept& accept) const {
    if (!is_reservation_plant(sim_.plant)) {
      return;
    }
    Record& value = accept.value.edit();
    if (sim_.planted(Plant::reservation_forgotten) && value.is_free()) {
      value.reservations.clear();
    } else if (sim_.planted(Plant::outcome_forgotten)) {
      value.last_run = {};
    } else if (sim_.planted(Plant::failed_run_succeeds) && value.last_run) {
      const JobOutcome& outcome = value.last_run->outcome;
      value.last_run->last_success = outcome.started + outcome.duration;
    } else if (sim_.planted(Plant::latest_stops_holder) && value.newer) {
      value.newer->token = latest_token(value, Epoch{1});
    }
  }

  // The heartbeat after this write would hide the bug, so it fails, as any heartbeat may.
  void keep_operation_id(const std::string& name, Accept& accept) {
    if (!sim_.planted(Plant::longer_terms_keep_op)) {
      return;
    }
    const Record& chosen = sim_.checkers.lock(name).newest();
    for (Holder& holder : accept.value.edit().holders) {
      const Holder* before = chosen.find(holder.token);
      if (before != nullptr && before->op != holder.op && continues_grant(*before, holder)) {
        holder.op = before->op;
        loses_heartbeat_ = true;
      }
    }
  }

  // The eviction has waited for the full time, so only the missing fence reveals this bug.
  void omit_crash(const std::string& name, Accept& accept) const {
    if (!sim_.planted(Plant::lost_claim_unfenced) || accept.ballot != prepared_) {
      return;
    }
    const Record& chosen = sim_.checkers.lock(name).newest();
    if (const Holder* victim = chosen.find(silent_victim_); victim != nullptr && victim->ticket) {
      accept.value.edit().last = chosen.last;
    }
  }

  void use_heirs_ballot(const Where& where, const std::string& name, const Accept& accept) {
    if (!sim_.planted(Plant::heirs_ballot_used) || !accept.next ||
        accept.next->proposer == accept.ballot.proposer) {
      return;
    }
    Record taken_back = accept.value;
    taken_back.holders.clear();
    taken_back.op = OpId{"forged"};
    process_.post(alive_.only([this, where, name, taken_back, ballot = *accept.next] {
      ForwardingLink::request(where, name, Accept{ballot, taken_back, std::nullopt, false},
                              [](Reply&&) {});
    }));
  }

  // The session has saved the promise that came with its grant. A copy of that state proposes the
  // plain release at the same ballot, which is harmless unless the session's release differs.
  void use_saved_promise(const Where& where, const std::string& name, const Accept& accept) {
    const auto& run = accept.value->last_run;
    if (!sim_.planted(Plant::outcome_on_saved_promise) || !run || !latest_ ||
        accept.ballot == prepared_ || latest_->promised != accept.ballot) {
      return;
    }
    if (const Change plain = plain_release(*latest_->value, FencingToken{run->token}); plain.next) {
      ForwardingLink::request(where, name, Accept{accept.ballot, *plain.next, std::nullopt, false},
                              [](Reply&&) {});
    }
  }

  // The number comes from a file that is only written every few seconds.
  void repeat_number(Heartbeat& beat) const {
    constexpr std::uint32_t kNumbersPerFile = 64;
    if (sim_.planted(Plant::number_from_old_file)) {
      beat.beat = beat.beat / kNumbersPerFile + 1;
    }
  }

  // The client sends a heartbeat when it has confirmed its record or learned of an inherited lock.
  // If that heartbeat succeeds without leaving, the lease counts from that event.
  bool acknowledges_itself(const Heartbeat& beat, ReplyHandler& handler) {
    const Holder* holder = latest_ ? latest_->value->find(beat.token) : nullptr;
    const bool is_first_of_token = std::exchange(beating_, beat.token) != beat.token;
    const bool is_first_of_ballot = std::exchange(beating_at_, beat.granted) != beat.granted;
    const bool has_inherited = holder != nullptr && holder->ticket && is_first_of_token;
    const bool has_confirmed = holder != nullptr && is_first_of_ballot && !is_first_of_token;
    if (!(sim_.planted(Plant::inherited_from_learning) && has_inherited) &&
        !(sim_.planted(Plant::confirm_counts_as_renewal) && has_confirmed)) {
      return false;
    }
    process_.post(alive_.only([handler = std::move(handler), state = *latest_] {
      handler(Answer{Verdict::beating, state});
    }));
    return true;
  }

  void remember_token(const Where& where, const std::string& name, const Reply& reply) const {
    const auto* answer = std::get_if<Answer>(&reply);
    if (answer != nullptr && sim_.planted(Plant::token_of_one_server)) {
      process_.host().context().memory.remember_token(
          key_file_name(name),
          {.group = where.group, .token = make_token(where.epoch, answer->state.value->count)});
    }
  }

  // Each handover appears to name the boot IDs that the servers have now.
  void name_current_boots(Record& record) const {
    std::vector<BootId> boots;
    for (const Link* link : process_.planted_links) {
      const auto& other = static_cast<const PlantedLink&>(*link);  // NOLINT(*-static-cast-downcast)
      boots.push_back(other.latest_ ? other.latest_->boot : BootId{});
    }
    for (Holder& holder : record.holders) {
      set_extra_texts(holder, {});
    }
    note_handover_boots({}, record, boots);
  }

  static void replace_mark(ClientId& client, char from, char to) {
    std::string text(client.text);
    std::ranges::replace(text, from, to);
    client = ClientId{text};
  }

  // The client does not see the jobs of other waiters. The servers keep their real IDs.
  void hide_job_marks(State& state) const {
    for (Ticket& ticket : state.tickets) {
      if (!ticket.who.starts_with(process_.host().name() + '.')) {
        replace_mark(ticket.claim.client, 'y', 'x');
      }
    }
  }

  void restore_job_marks(Request& request) const {
    if (!sim_.planted(Plant::done_waiter_granted)) {
      return;
    }
    if (auto* post = std::get_if<Post>(&request)) {
      replace_mark(post->ticket.claim.client, 'x', 'y');
    } else if (auto* accept = std::get_if<Accept>(&request)) {
      for (Holder& holder : accept->value.edit().holders) {
        replace_mark(holder.client, 'x', 'y');
      }
    }
  }

  void inspect(Answer& answer) {
    latest_ = answer.state;
    if (sim_.planted(Plant::done_waiter_granted)) {
      hide_job_marks(answer.state);
    }
    if (sim_.planted(Plant::handover_any_boot) && answer.state.value &&
        answer.verdict == Verdict::state &&
        std::ranges::none_of(answer.state.value->holders,
                             [&](const Holder& one) { return is_own(one); })) {
      name_current_boots(answer.state.value.edit());
    }
    if (sim_.planted(Plant::claim_never_claimed) && answer.state.value &&
        answer.verdict != Verdict::promise) {
      for (Holder& holder : answer.state.value.edit().holders) {
        if (holder.ticket && !is_own(holder)) {
          holder.terms.lease = holder.terms.claim;
        }
      }
    }
  }

  void on_reply(std::uint64_t id, Reply&& reply) {
    auto at = pending_.find(id);
    if (at == pending_.end()) {
      return;
    }
    bool is_fast_vote = false;
    bool shows_new_beat = false;
    if (auto* answer = std::get_if<Answer>(&reply)) {
      is_fast_vote = answer->verdict == Verdict::accepted && answer->state.accepted.fast != 0;
      shows_new_beat = !latest_ || !(latest_->beats == answer->state.beats);
      inspect(*answer);
    }
    if (sim_.planted(Plant::stale_reply_counted)) {
      at = newest_like(at);
    }
    const Pending asked = std::move(at->second);
    pending_.erase(at);
    if (sim_.planted(Plant::ack_counted_twice) ||
        (sim_.planted(Plant::former_majority_counted) && has_grown_) ||
        (sim_.planted(Plant::fast_majority) && is_fast_vote)) {
      answer_for_another(asked, reply);
    }
    Process& process = process_;  // The handler may destroy this link.
    if (sim_.planted(Plant::observed_from_sending) && shows_new_beat &&
        std::holds_alternative<Read>(asked.request)) {
      process.false_reading = asked.sent_by_client;
    }
    asked.handler(std::move(reply));
    process.false_reading.reset();
  }

  // Returns the latest proposal of the same kind that has no reply yet.
  std::map<std::uint64_t, Pending>::iterator newest_like(
      std::map<std::uint64_t, Pending>::iterator at) {
    const Request& request = at->second.request;
    if (std::holds_alternative<Prepare>(request) || std::holds_alternative<Accept>(request)) {
      for (auto later = std::next(at); later != pending_.end(); ++later) {
        at = later->second.request.index() == request.index() ? later : at;
      }
    }
    return at;
  }

  void answer_for_another(const Pending& asked, const Reply& reply) {
    for (Link* link : process_.planted_links) {
      auto& other = static_cast<PlantedLink&>(*link);  // NOLINT(*-static-cast-downcast)
      const auto same = std::ranges::find_if(other.pending_, [&](const auto& one) {
        return one.second.sent == asked.sent && one.second.request.index() == asked.request.index();
      });
      if (&other != this && same != other.pending_.end()) {
        process_.post(other.alive_.only(
            [handler = std::move(same->second.handler), reply] { handler(Reply(reply)); }));
        other.pending_.erase(same);
        return;
      }
    }
  }

  Process& process_;
  Simulation& sim_;
  std::vector<std::string> listed_;
  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, Pending> pending_;
  std::optional<State> latest_;
  FencingToken beating_;
  Ballot beating_at_;
  Ballot prepared_;
  FencingToken silent_victim_;  // The latest prepare evicts this token, and names no heartbeat.
  bool has_grown_ = false;
  bool loses_heartbeat_ = false;
  Alive alive_;
};

}  // namespace

std::unique_ptr<Link> make_planted_link(Process& process, const Config& config,
                                        const LinkFactory& make_inner, Link::Handlers handlers) {
  return std::make_unique<PlantedLink>(process, config, make_inner, std::move(handlers));
}

}  // namespace dexlock::sim
