// How a session keeps its lock, loses it, and gives it up.
#include <algorithm>
#include <utility>

#include "base/invariant.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/job_client.hpp"
#include "protocol/record/longer_terms.hpp"
#include "protocol/record/ticket_lists.hpp"
#include "protocol/session/session.hpp"

namespace dexlock {
namespace {

// For a release that asks nobody. Who had the lock before takes its ticket back on each server
// before it gives the lock up there: so a server that does not know of this grant may show one that
// is gone.
TicketLists shown_since(const Ballot& grant, const std::vector<std::optional<State>>& states) {
  TicketLists lists(states.size());
  for (const auto& state : states) {
    if (state && state->accepted >= grant) {
      lists.add(state->tickets, state->queue.has_value());
    }
  }
  return lists;
}

}  // namespace

SessionOutput Session::renew(Instant now) {
  SessionOutput output;
  renew(output, now);
  return output;
}

void Session::renew(SessionOutput& output, Instant now) {
  if (lapse(output, now) || !belief()) {
    return;
  }
  post(output, place_.leave());
  const auto number = renewals_.beat(side_attempt_, now);
  if (!number) {
    lose(output, "the heartbeat counter has reached its limit; reboot this machine to reset it");
    return;
  }
  output.save = true;
  send_all(output, side_attempt_++, Heartbeat{token_, *number, granted_at_});
}

std::optional<Session::BriefRenewal> Session::renew_briefly(Instant now) {
  const bool may = !undisturbed_.text.empty() && holds(now);
  const auto number = may ? renewals_.beat(side_attempt_, now) : std::nullopt;
  if (!number) {
    return std::nullopt;
  }
  return BriefRenewal{side_attempt_++, {token_, *number, undisturbed_}};
}

SessionOutput Session::on_brief_reply(std::size_t server, AttemptId attempt, bool noted,
                                      Instant now) {
  SessionOutput output;
  Renewals::Beat* beat = lapse(output, now) ? nullptr : renewals_.find(attempt);
  if (beat != nullptr && noted) {
    on_sign(output, *beat, server, Renewals::Sign::acknowledged, now);
  } else if (beat != nullptr) {  // same number, same start
    output.sends.push_back(Send{server, attempt, Heartbeat{token_, beat->number, granted_at_}});
  }
  return output;
}

// It holds the lock alone, and no server has shown a later value or a waiter.
bool Session::is_undisturbed() const {
  return record_->holders.size() == 1 && record_->capacity == 1 &&
         std::ranges::all_of(view_.states(), [&](const std::optional<State>& state) {
           return !state || (state->accepted <= granted_at_ && state->tickets.empty());
         });
}

void Session::on_beat_reply(SessionOutput& output, Renewals::Beat& beat, std::size_t server,
                            const Reply& reply, Instant now) {
  auto sign = Renewals::Sign::failed;
  if (const auto* answer = std::get_if<Answer>(&reply)) {
    const auto& [verdict, state] = *answer;
    if (verdict == Verdict::gone) {
      lose(output, "the lock was taken away");
      return;
    }
    if (verdict == Verdict::beating && is_of_another(state)) {
      lose(output, "the lock servers lost their record of it and granted it to another client");
      return;
    }
    // A server that missed the grant gets the same value under the same ballot once more. Under a
    // fast ballot it may have another one.
    const bool takes_grant = state.promised <= granted_at_ && granted_at_.fast == 0;
    if (takes_grant && state.accepted < granted_at_) {
      output.sends.push_back(
          Send{server, side_attempt_++, Accept{granted_at_, record_, std::nullopt, false}});
    }
    if (is_undisturbed()) {
      undisturbed_ = record_->op;
    }
    // A server that lists a successor only in an unchosen value may later appear never to have
    // listed it. Observers would then overlook that it has lost this heartbeat in a reboot.
    const Holder* mine = record_->find(token_);
    const bool may_lack_handover =
        setup_.servers > 1 && state.accepted < granted_at_ && mine != nullptr && mine->ticket;
    if (verdict == Verdict::behind || (verdict == Verdict::beating && may_lack_handover)) {
      sign = takes_grant ? Renewals::Sign::missed : Renewals::Sign::blocked;
    } else if (verdict == Verdict::beating) {
      sign = Renewals::Sign::acknowledged;
    } else if (verdict == Verdict::fenced) {
      sign = Renewals::Sign::blocked;
    }
  }
  on_sign(output, beat, server, sign, now);
}

void Session::on_sign(SessionOutput& output, Renewals::Beat& beat, std::size_t server,
                      Renewals::Sign sign, Instant now) {
  const auto progress = renewals_.heard(beat, server, sign);
  if (progress == Renewals::Progress::renewed) {
    output.save = true;
    output.events.emplace_back(Renewed{beat.start});
    // A client without saved state cannot tell that a waiter is dead, and would count it against
    // its limit on the queue. The holder has watched the queue for long enough.
    sweep_queue(output);
  } else if (progress == Renewals::Progress::failed) {
    output.events.emplace_back(NoQuorum{});
  } else if (progress == Renewals::Progress::blocked && proposer_.idle() && !pause_until_ &&
             !look_) {
    start_confirm(output, now);
  }
}

// A value above this one's grant, or on the only server, descends from it or shows that it is lost:
// a server was set back to an earlier state, and granted the same token once more.
bool Session::is_of_another(const State& state) const {
  const Holder* holder = state.value ? state.value->find(token_) : nullptr;
  return holder != nullptr && holder->client != setup_.claim.client &&
         (state.accepted > granted_at_ || setup_.servers == 1);
}

// A server has caught up: it can take the heartbeat now. Same number, same start.
void Session::on_repaired(SessionOutput& output, std::size_t server, const Answer& answer) {
  const auto* beat = renewals_.missed_by(server);
  if (beat != nullptr && answer.verdict == Verdict::accepted &&
      answer.state.accepted == granted_at_) {
    output.sends.push_back(
        Send{server, beat->poll.attempt, Heartbeat{token_, beat->number, granted_at_}});
  }
}

// Writes the record once more at a new ballot, which lifts a fence and brings servers that are
// behind up to date. It is no renewal: observers look at heartbeats only.
void Session::start_confirm(SessionOutput& output, Instant now) {
  INVARIANT(belief().has_value());
  sticky_.reset();
  plain_sticky_.reset();
  output.save = true;
  if (storing_ && storing_->lengthens) {  // Observers may already be timing an earlier attempt.
    storing_->op = lengthening_op(draw_op());
  }
  const auto change = [client = setup_.claim.client, token = token_, storing = storing_](
                          const Record& base, const auto&) {
    return storing ? storing->change(base, client, token, storing->op)
                   : confirm(base, client, token);
  };
  start(output, Operation{.change = change, .want_sticky = setup_.sticky_promises}, std::nullopt,
        now);
}

SessionOutput Session::store(std::string text, Instant now) {
  INVARIANT(setup_.claim.mode == Mode::exclusive);
  return start_storing([text = std::move(text)](
                           const Record& base, const ClientId& client, FencingToken token,
                           const OpId& op) { return store_value(base, client, token, text, op); },
                       now);
}

SessionOutput Session::mark_fenced(FencingToken departed, Instant now) {
  INVARIANT(setup_.claim.mode == Mode::exclusive);
  return start_storing(
      [departed](const Record& base, const ClientId& client, FencingToken token, const OpId& op) {
        return dexlock::mark_fenced(base, client, token, departed, op);
      },
      now);
}

SessionOutput Session::lengthen(Instant now) {
  return start_storing(
      [asked = setup_.terms](const Record& base, const ClientId& client, FencingToken token,
                             const OpId& op) {
        return dexlock::lengthen(base, client, token, asked, op);
      },
      now, /*lengthens=*/true);
}

SessionOutput Session::start_storing(HolderChange change, Instant now, bool lengthens) {
  SessionOutput output;
  if (lapse(output, now) || !belief()) {
    return output;
  }
  storing_ = Storing{std::move(change), draw_op(), lengthens};
  if (proposer_.idle() && !pause_until_) {
    start_confirm(output, now);
  }
  return output;
}

void Session::on_confirmed(SessionOutput& output, const Chosen& chosen, Instant now) {
  conflicts_ = 0;
  granted_at_ = chosen.ballot;
  record_ = chosen.value;
  sticky_ = chosen.sticky;
  if (storing_ && storing_->op == chosen.value->op) {
    if (storing_->lengthens) {  // As with a grant, no client saw this entry before it was sent.
      Belief longer(belief()->start(), record_->find(token_)->terms.lease);
      longer.confirmed(chosen.sent);
      renewals_.begin(longer, longer.lease());
    }
    storing_.reset();
    output.events.emplace_back(Stored{});
  }
  renew(output, now);
  output.save = true;
  if (storing_) {  // asked for meanwhile
    start_confirm(output, now);
  }
}

SessionOutput Session::release(Instant now) {
  SessionOutput output;
  if (is_leaving_queue()) {
    return output;
  }
  const bool was_held = holds(now);
  // A lock is only handed to the head of the queue. The others avoid writing to the record, where
  // thousands that give up together would compete with each other and with the holder.
  const auto slept_at =
      is_far_back() && !view_.any_lists_me() ? std::optional(rank()) : std::nullopt;
  renewals_.end();  // first of all: from here on nobody may act under the lock
  storing_.reset();
  look_.reset();
  pause_until_.reset();
  if (!std::holds_alternative<Releasing>(task_)) {
    task_ = Releasing{.handed_over = {},
                      .evidence = was_held ? std::optional(ReleaseEvidence(token_)) : std::nullopt};
  }
  output.save = true;
  attempt_started_.reset();
  last_heard_by_.reset();
  if (!proposer_.idle()) {
    static_cast<void>(proposer_.abandon());
    sticky_.reset();
  }
  conflicts_ = 0;
  const auto place = place_.saved();
  const auto removal = place_.leave();
  if (listed_ == Listed::no || (slept_at && !removal)) {
    post(output, removal);
    task_ = Nothing{};
    output.events.emplace_back(Released{});
    return output;
  }
  if (removal) {
    auto& releasing = std::get<Releasing>(task_);
    releasing.removal.emplace(*removal, side_attempt_, setup_.servers);
    releasing.place = place;
    releasing.slept_at = slept_at;
    send_removal(output, slept_at || is_passed_over(), now);
  }
  if (!look_) {
    start_release(output, now);
  }
  return output;
}

ReleaseEvidence* Session::release_evidence() {
  auto* releasing = std::get_if<Releasing>(&task_);
  return releasing != nullptr && releasing->evidence ? &*releasing->evidence : nullptr;
}

void Session::start_release(SessionOutput& output, Instant now) {
  const bool again = record_ && record_->last && record_->last->client == setup_.claim.client;
  // The fast request of a client that gives up may still be on its way, on an earlier connection.
  const bool opens = token_.value != 0 || !has_sent_fast_;
  Operation operation{
      .intent = Intent::plain, .want_sticky = setup_.sticky_promises && again, .open = opens};
  std::optional<Sticky> sticky = std::exchange(sticky_, std::nullopt);
  const bool stores_result = done_ || outcome_;
  if (stores_result && !setup_.queues && setup_.saves_promise) {
    sticky.reset();  // copies of what was saved may use it for the plain release
  }
  const bool plain = !setup_.fences && !stores_result;
  std::vector<Ticket> waiting = others_waiting();
  if (plain && !sticky && plain_sticky_ && has_plain_release(plain_sticky_->base, token_)) {
    waiting.clear();  // A saved promise may carry only the plain release.
    sticky = plain_sticky_;
    operation.want_sticky = false;
  }
  plain_sticky_.reset();
  if (sticky && !waiting.empty()) {
    waiting = without_done_jobs(std::move(waiting), sticky->base->done);
    if (done_) {
      waiting = without_done_jobs(std::move(waiting), {*done_});
    }
    const TicketLists lists = shown_since(granted_at_, view_.states());
    std::erase_if(waiting, [&](const Ticket& ticket) { return !lists.any_shows(ticket); });
    if (std::ranges::any_of(heirs(Record{}, waiting), [&](const Ticket& heir) {
          return lists.standing_of(heir) != Standing::complete;
        })) {
      sticky.reset();  // its server may have missed its removal
    }
  }
  // Copies of what was saved may use the same promise: whoever does proposes the plain release
  // where that is possible, and they propose nothing where it is not.
  OpId op;
  if (plain && sticky && waiting.empty() && has_plain_release(sticky->base, token_)) {
    op = plain_release_op(token_);
    operation.change = [token = token_](const Record& base, const auto&) {
      return plain_release(base, token);
    };
  } else if (sticky) {  // nobody is asked who waits, so what is known has to do
    op = draw_op();
    operation.change = [spec = release_spec(op, std::move(waiting))](const Record& base,
                                                                     const auto&) {
      return dexlock::release(base, spec);
    };
  } else {
    op = draw_op();
    operation.change = passing_on(op, dexlock::release, now);
  }
  if (ReleaseEvidence* evidence = release_evidence()) {
    evidence->expect(std::move(op));
  }
  start(output, std::move(operation), std::move(sticky), now);
}

void Session::on_released(SessionOutput& output, const Chosen& chosen) {
  const OpId handed_over = std::get<Releasing>(task_).handed_over;
  if (!handed_over.text.empty() && chosen.value->op == handed_over) {
    output.events.emplace_back(HandedOver{chosen.value});
  }
  const DoneJob* noted = done_ ? done_job(chosen.value, done_->key) : nullptr;
  const bool done = noted != nullptr && noted->token == done_->token;
  const ReleaseEvidence* evidence = release_evidence();
  const bool taken_away = !done && evidence != nullptr && evidence->was_taken_away(chosen.value);
  done_.reset();
  outcome_.reset();
  task_ = Nothing{};
  storing_.reset();
  // A ticket that its removal did not reach may still inherit the lock, and a request for a vote
  // may come late, or once more.
  listed_ = listed_ == Listed::for_good ? listed_ : Listed::no;
  token_ = FencingToken{};
  granted_at_ = chosen.ballot;
  record_ = {};
  sticky_ = chosen.value->is_free() ? chosen.sticky : std::nullopt;
  output.save = true;
  output.events.emplace_back(Released{done, taken_away});
}

void Session::lose(SessionOutput& output, std::string why, bool expired) {
  renewals_.end();
  storing_.reset();
  sticky_.reset();
  plain_sticky_.reset();
  if (std::holds_alternative<HandingOver>(task_)) {
    task_ = Nothing{};
  }
  if (!proposer_.idle()) {
    attempt_started_.reset();
    last_heard_by_.reset();
    static_cast<void>(proposer_.abandon());
  }
  if (!std::holds_alternative<Viewing>(task_)) {
    pause_until_.reset();
  }
  output.save = true;
  output.events.emplace_back(Lost{std::move(why), expired});
}

bool Session::lapse(SessionOutput& output, Instant now) {
  if (!belief() || belief()->holds(now)) {
    return false;
  }
  lose(output, "no majority of the lock servers confirmed it in time", /*expired=*/true);
  return true;
}

}  // namespace dexlock
