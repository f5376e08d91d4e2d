#include "protocol/session/session.hpp"

#include <algorithm>

#include "base/invariant.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/job_schedule.hpp"
#include "protocol/record/longer_terms.hpp"
#include "protocol/session/ticket_posts.hpp"

namespace dexlock {
namespace {

// Calls the handler for the type that `variant` holds.
template <class Variant, class... Handlers>
auto match(Variant& variant, Handlers... handlers) {
  struct Overloads : Handlers... {
    using Handlers::operator()...;
  };
  return std::visit(Overloads{handlers...}, variant);
}

[[noreturn]] phases::NextStep stray_attempt() {
  invariant_failed("the current phase has started this attempt", __FILE__, __LINE__);
}

template <class Message>
void ask_for_tickets_with(std::vector<Send>& sends) {
  for (Send& send : sends) {
    if (auto* message = std::get_if<Message>(&send.request)) {
      message->lists_tickets = true;
    }
  }
}

}  // namespace

Session::Session(SessionSetup setup)
    : contender_(std::move(setup)),
      attempts_(contender_.setup()),
      history_(contender_.setup().epoch) {}

void Session::resume(const Saved& saved) {
  const SessionSetup& setup = contender_.setup();
  INVARIANT(saved.client == setup.claim.client);
  INVARIANT(saved.group == setup.group);
  INVARIANT(std::holds_alternative<Idle>(phase_));
  history_.resume(saved, setup.epoch);
  contender_.place().resume(saved.place);
  const bool same_epoch = saved.granted_at.epoch == setup.epoch.value;
  if (same_epoch) {
    attempts_.start_above(saved.granted_at.round);
  }
  if (history_.record()) {
    attempts_.next_ballot().restore(same_epoch ? saved.sticky : std::nullopt);
    phase_.emplace<phases::Holding>(
        phases::BeginHolding{.deadline = LeaseDeadline(saved.start, saved.lease),
                             .lease = saved.lease},
        setup.servers, saved.beat);
  }
}

Saved Session::saved() const {
  Saved saved{.client = contender_.id(), .group = contender_.setup().group};
  history_.save_to(saved);
  const auto* releasing = std::get_if<phases::Releasing>(&phase_);
  saved.place = releasing != nullptr ? releasing->saved_place() : contender_.place().saved();
  if (const auto* holder = holding()) {
    holder->save_to(saved, attempts_, contender_.setup(), history_);
  }
  return saved;
}

// Replacing `phase_` destroys the previous phase, and with Holding the lease. The driver gets the
// output only afterward, so the lease always ends before a release or a handover is sent.
void Session::carry_out(SessionStep& step, phases::NextStep&& next) {
  match(
      next, [](phases::Stay) {},
      [&](phases::Propose& proposal) {
        if (const State* newest = contender_.view().newest()) {
          proposal.operation.shown = newest->accepted;
        }
        proposal.operation.own = history_.own_grant();
        dispatch(step, attempts_.propose(step, std::move(proposal.operation), proposal.promise));
      },
      [&](phases::Finish) { phase_.emplace<Idle>(); },
      [&](const phases::BeginHolding& grant) {
        auto& holder = phase_.emplace<phases::Holding>(grant, contender_.setup().servers,
                                                       history_.last_heartbeat());
        carry_out(step, holder.begin(step, attempts_, contender_, history_, grant.by_handover));
      },
      [&](phases::BeginReleasing) { begin_releasing(step); },
      [&](const phases::CompleteHandover& handover) {
        phase_.emplace<phases::Releasing>(handover.op);
        step.output.save = true;
      },
      [&](phases::KeepReading) { phase_.emplace<phases::Inspecting>(); });
}

void Session::begin_releasing(SessionStep& step) {
  if (is_leaving_queue()) {
    return;
  }
  std::optional<std::size_t> far_back_at;
  if (const auto* acquiring = std::get_if<phases::Acquiring>(&phase_)) {
    far_back_at = acquiring->waiter().position_if_far_back(contender_);
  }
  if (holds(step.now)) {
    phase_.emplace<phases::Releasing>(history_.token());
  } else if (!std::holds_alternative<phases::Releasing>(phase_)) {
    phase_.emplace<phases::Releasing>();
  }
  auto& releasing = std::get<phases::Releasing>(phase_);
  carry_out(step, releasing.begin(step, attempts_, contender_, history_, far_back_at));
}

bool Session::is_at_rest() const {
  return attempts_.proposer().idle() &&
         (holding() != nullptr ? !holding()->has_task() : std::holds_alternative<Idle>(phase_));
}

SessionOutput Session::acquire(Patience patience, Instant now, bool all_up) {
  INVARIANT(is_at_rest());
  SessionStep step{now};
  auto& acquiring = phase_.emplace<phases::Acquiring>(patience, attempts_.draw_op(), all_up, now);
  carry_out(step, acquiring.begin(step, attempts_, contender_, history_));
  return std::move(step.output);
}

bool Session::request_last_try(Instant now) {
  auto* acquiring = std::get_if<phases::Acquiring>(&phase_);
  return acquiring != nullptr && acquiring->request_last_try(now, attempts_, contender_);
}

SessionOutput Session::hand_over(std::optional<ClientId> successor, Instant now) {
  INVARIANT(is_at_rest());
  SessionStep step{now};
  if (auto* holder = holding()) {  // Otherwise, Lost has already been reported.
    carry_out(step, holder->hand_over(step, attempts_, contender_, history_, successor));
  }
  return std::move(step.output);
}

SessionOutput Session::view(Instant now) {
  INVARIANT(is_at_rest());
  SessionStep step{now};
  if (auto* holder = holding()) {
    carry_out(step, holder->read(step, attempts_));
  } else {
    phase_.emplace<phases::Inspecting>();
    begin_attempt(step);
  }
  return std::move(step.output);
}

SessionOutput Session::amend(Amendment amendment, Instant now) {
  INVARIANT(std::holds_alternative<Idle>(phase_));
  SessionStep step{now};
  phase_.emplace<phases::Amending>(std::move(amendment), attempts_.draw_op());
  attempts_.reset_backoff();
  begin_attempt(step);
  return std::move(step.output);
}

SessionOutput Session::release(Instant now) {
  SessionStep step{now};
  begin_releasing(step);
  return std::move(step.output);
}

SessionOutput Session::finish(std::uint64_t at, Instant now) {
  const SessionSetup& setup = contender_.setup();
  INVARIANT(!setup.job.empty());
  history_.set_done({.key = setup.job, .token = history_.token(), .at = at, .who = setup.who});
  return release(now);
}

SessionOutput Session::renew(Instant now) {
  SessionStep step{now};
  if (auto* holder = holding()) {
    carry_out(step, holder->renew(step, attempts_, contender_, history_));
  }
  return std::move(step.output);
}

std::optional<BriefRenewal> Session::renew_briefly(Instant now) {
  return holding() != nullptr ? holding()->renew_briefly(now, attempts_, history_) : std::nullopt;
}

SessionOutput Session::on_brief_reply(std::size_t server, AttemptId attempt, bool noted,
                                      Instant now) {
  SessionStep step{now};
  if (auto* holder = holding()) {
    carry_out(step, holder->on_brief_reply(step, attempts_, contender_, history_, server, attempt,
                                           noted));
  }
  return std::move(step.output);
}

SessionOutput Session::write(phases::HolderWrite write, Instant now) {
  SessionStep step{now};
  if (auto* holder = holding()) {
    carry_out(step, holder->write(step, attempts_, contender_, history_, std::move(write)));
  }
  return std::move(step.output);
}

SessionOutput Session::store(std::string text, Instant now) {
  INVARIANT(contender_.setup().claim.mode == Mode::exclusive);
  const auto change = [text = std::move(text)](const Record& base, const ClientId& client,
                                               FencingToken token, const OpId& op) {
    return store_value(base, client, token, text, op);
  };
  return write({change}, now);
}

SessionOutput Session::mark_fenced(FencingToken departed, Instant now) {
  INVARIANT(contender_.setup().claim.mode == Mode::exclusive);
  const auto change = [departed](const Record& base, const ClientId& client, FencingToken token,
                                 const OpId& op) {
    return dexlock::mark_fenced(base, client, token, departed, op);
  };
  return write({change}, now);
}

SessionOutput Session::answer(std::string text, Instant now) {
  const auto change = [text = std::move(text)](const Record& base, const ClientId&,
                                               FencingToken token, const OpId& op) {
    return answer_plea(base, token, text, op);
  };
  return write({change}, now);
}

SessionOutput Session::mark_start(Instant now) {
  const auto change = [start = contender_.wall_time()](const Record& base, const ClientId& client,
                                                       FencingToken token, const OpId& op) {
    return dexlock::mark_start(base, client, token, start, op);
  };
  return write({change}, now);
}

SessionOutput Session::lengthen(Instant now) {
  const auto change = [terms = contender_.setup().terms](const Record& base, const ClientId& client,
                                                         FencingToken token, const OpId& op) {
    return dexlock::lengthen(base, client, token, terms, op);
  };
  return write({.change = change, .lengthens = true}, now);
}

SessionOutput Session::on_reply(std::size_t server, AttemptId attempt, const Reply& reply,
                                Instant now) {
  const ReceivedReply received{server, attempt, reply};
  if (contender_.is_from_former_member(received)) {
    return {};
  }
  contender_.note(received, now);
  attempts_.note(received);
  SessionStep step{now};
  phases::NextStep next = match(
      phase_,
      [&](phases::Acquiring& phase) {
        return phase.on_reply(step, attempts_, contender_, history_, received);
      },
      [&](phases::Holding& phase) {
        return phase.on_reply(step, attempts_, contender_, history_, received);
      },
      [&](phases::Releasing& phase) { return phase.on_reply(received, contender_); },
      [](auto&) { return phases::NextStep(); });
  if (!std::holds_alternative<phases::Stay>(next)) {
    carry_out(step, std::move(next));
  } else if (attempts_.owns(attempt)) {
    dispatch(step, attempts_.on_reply(step, received));
  }
  return std::move(step.output);
}

SessionOutput Session::on_news(std::size_t server, const Answer& news, Instant now) {
  SessionOutput output = on_reply(server, kNotification, news, now);
  if (auto* acquiring = std::get_if<phases::Acquiring>(&phase_)) {
    acquiring->on_notification(now, attempts_, contender_);
  }
  return output;
}

SessionOutput Session::on_connected(std::size_t server, Instant now) {
  SessionStep step{now};
  if (const auto* acquiring = std::get_if<phases::Acquiring>(&phase_)) {
    acquiring->waiter().on_connected(step, attempts_, contender_, server);
  } else {
    attempts_.shorten_pause({}, now);  // The pause may have followed an outage.
  }
  return std::move(step.output);
}

SessionOutput Session::on_wake(Instant now) {
  SessionStep step{now};
  if (auto next =
          holding() != nullptr ? holding()->check_deadline(step, attempts_) : std::nullopt) {
    carry_out(step, std::move(*next));
    return std::move(step.output);
  }
  dispatch(step, attempts_.on_wake(step));
  if (attempts_.end_pause(now) && !attempts_.is_busy()) {
    begin_attempt(step);
  }
  return std::move(step.output);
}

std::optional<Nanoseconds> Session::wake_at() const {
  const std::optional<Nanoseconds> timer = attempts_.wake_at();
  if (holding() == nullptr) {
    return timer;
  }
  const Nanoseconds expiry = holding()->deadline().start().boot + holding()->deadline().lease();
  return std::min(timer.value_or(expiry), expiry);
}

SessionOutput Session::follow(std::size_t servers, Epoch epoch, Instant now) {
  SessionStep step{.now = now, .output = {.save = true}};
  const Epoch previous = contender_.setup().epoch;
  const std::optional<Post> ticket = contender_.follow(servers, epoch, now);
  attempts_.follow(servers, epoch);
  if (auto* acquiring = std::get_if<phases::Acquiring>(&phase_)) {
    acquiring->follow(step, attempts_, contender_, history_, previous, ticket);
  } else {
    phases::send_post(step, attempts_, history_, ticket);
  }
  if (auto* releasing = std::get_if<phases::Releasing>(&phase_)) {
    releasing->follow(attempts_, contender_);
  } else if (auto* holder = holding()) {
    carry_out(step, holder->follow(step, attempts_, contender_, history_));
  }
  if (holding() == nullptr || holding()->has_task() || holding()->has_pending_write()) {
    begin_attempt(step);
  }
  return std::move(step.output);
}

SessionOutput Session::disable_queue() {
  SessionStep step{};
  phases::send_removal(step, attempts_, contender_.disable_queue());
  return std::move(step.output);
}

SessionOutput Session::ignore_waiters(Instant now) {
  SessionStep step{now};
  phases::send_removal(step, attempts_, contender_.ignore_waiters());
  attempts_.shorten_pause({}, now);
  return std::move(step.output);
}

void Session::begin_attempt(SessionStep& step) {
  carry_out(
      step,
      match(
          phase_, [](Idle&) { return phases::NextStep(); },
          [&](phases::Inspecting&) { return phases::Inspecting::attempt(step, attempts_); },
          [&](phases::Amending& phase) { return phase.attempt(step.now, contender_, history_); },
          [&](auto& phase) { return phase.attempt(step, attempts_, contender_, history_); }));
}

void Session::dispatch(SessionStep& step, const AttemptProgress& progress) {
  // The listing of a release keeps the next request on that connection from passing the waiters.
  if (contender_.polls_in_turn() && std::holds_alternative<phases::Releasing>(phase_)) {
    ask_for_tickets_with<Accept>(step.output.sends);
  } else if (contender_.polls_in_turn() && std::holds_alternative<phases::Acquiring>(phase_) &&
             !contender_.place().has_ticket()) {
    ask_for_tickets_with<Fast>(step.output.sends);
    ask_for_tickets_with<Prepare>(step.output.sends);
  }
  if (progress.sent) {
    on_value_sent(step, *progress.sent);
  }
  if (progress.outcome) {
    carry_out(step, on_outcome(step, *progress.outcome));
  } else if (progress.read == AttemptProgress::Read::answered) {
    carry_out(step, on_read(step));
  } else if (progress.read == AttemptProgress::Read::failed) {
    carry_out(step, on_read_failed(step));
  }
}

void Session::on_value_sent(SessionStep& step, const SentValue& sent) {
  match(
      phase_, [&](phases::Acquiring& phase) { phase.on_value_sent(step, history_, sent); },
      [&](phases::Holding& phase) { carry_out(step, phase.on_value_sent()); },
      [&](phases::Releasing& phase) { phase.on_value_sent(sent, contender_.setup().servers); },
      [&](phases::Amending& phase) { phase.on_value_sent(sent); }, [](auto&) { stray_attempt(); });
}

phases::NextStep Session::on_outcome(SessionStep& step, const Outcome& outcome) {
  if (const auto* alarm = std::get_if<Alarm>(&outcome)) {
    if (holding() != nullptr) {
      return holding()->on_alarm(step, attempts_, alarm->ballot);
    }
    step.report(AlarmRaised{alarm->ballot});
    return phases::Finish{};
  }
  return match(
      phase_,
      [&](phases::Amending& phase) {
        return phase.on_outcome(step, attempts_, contender_, outcome);
      },
      [](Idle&) { return stray_attempt(); }, [](phases::Inspecting&) { return stray_attempt(); },
      [&](auto& phase) {
        return phase.on_outcome(step, attempts_, contender_, history_, outcome);
      });
}

phases::NextStep Session::on_read(SessionStep& step) {
  return match(
      phase_,
      [&](phases::Acquiring& phase) {
        return phase.on_read(step, attempts_, contender_, history_);
      },
      [&](phases::Holding& phase) { return phase.on_read(step); },
      [&](phases::Releasing& phase) {
        return phase.on_read(step, attempts_, contender_, history_);
      },
      [&](phases::Inspecting&) { return phases::Inspecting::on_read(step); },
      [](auto&) { return stray_attempt(); });
}

phases::NextStep Session::on_read_failed(SessionStep& step) {
  if (auto* acquiring = std::get_if<phases::Acquiring>(&phase_)) {
    return acquiring->on_outage(step, attempts_);
  }
  attempts_.wait_out_outage(step);
  return phases::Stay{};
}

bool Session::in_line() const {
  const auto* acquiring = std::get_if<phases::Acquiring>(&phase_);
  return acquiring != nullptr && acquiring->waiter().is_queued(contender_);
}

bool Session::is_leaving_queue() const {
  const auto* releasing = std::get_if<phases::Releasing>(&phase_);
  return releasing != nullptr && releasing->is_leaving_queue(contender_);
}

bool Session::may_be_amended() const {
  const auto* amending = std::get_if<phases::Amending>(&phase_);
  return amending != nullptr && amending->has_sent();
}

}  // namespace dexlock
