// What a session agrees on with the other users of the lock: whether its job is done already, how
// many may wait, and that somebody wants what it has.
#include <algorithm>
#include <iterator>
#include <utility>

#include "base/invariant.hpp"
#include "protocol/paxos/choose.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/job_client.hpp"
#include "protocol/record/job_schedule.hpp"
#include "protocol/session/session.hpp"

namespace dexlock {

// Only what has surely been chosen counts. True if this ended the wait.
bool Session::heed(SessionOutput& output, Instant now) {
  const bool cares = !setup_.job.empty() || setup_.listens || setup_.replaceable;
  const bool waits = std::holds_alternative<Acquiring>(task_);
  const State* chosen = cares && (waits || belief()) ? surely_chosen(view_.states()) : nullptr;
  if (chosen == nullptr) {
    return false;
  }
  const Record& record = record_of(*chosen);
  if (!waits) {
    hear(output, record.plea, false);
    hear(output, record.newer, true);
    return false;
  }
  if (is_done(record, setup_.job)) {
    skip_done_job(output, record, now);
    return true;
  }
  const OpId latest = record.newer ? record.newer->op : OpId{};
  const bool is_newer = record.newer && newer_ && *newer_ != latest;  // than this one, too
  newer_ = latest;
  if (is_newer && setup_.replaceable) {
    give_up(output, Superseded{*record.newer}, now);
    return true;
  }
  return false;
}

// Once, if this holder was asked and not one before it.
void Session::hear(SessionOutput& output, const Boxed<Plea>& plea, bool newer) {
  if (setup_.listens && plea && plea->token >= token_ && heard_.insert(plea->op).second) {
    output.events.emplace_back(PleaHeard{*plea, newer});
  }
}

void Session::skip_done_job(SessionOutput& output, const Record& record, Instant now) {
  const DoneJob* done = done_job(record, setup_.job);
  give_up(output, AlreadyDone{done != nullptr ? *done : DoneJob{.key = setup_.job}}, now);
}

void Session::give_up(SessionOutput& output, Event why, Instant now) {
  output.events.push_back(std::move(why));
  SessionOutput release = this->release(now);
  output.save = true;
  std::ranges::move(release.sends, std::back_inserter(output.sends));
  std::ranges::move(release.events, std::back_inserter(output.events));
}

// Returns true if this client's job is done, and no client that it knows of would hand it the lock.
// It can then leave without a write, in which the many waiters for one job would compete. A client
// whose ID names no job may have an earlier version, which does not skip such waiters.
bool Session::is_passed_over() const {
  const State* chosen =
      is_job_client(setup_.claim.client) ? surely_chosen(view_.states()) : nullptr;
  if (chosen == nullptr || done_job(record_of(*chosen), setup_.job) == nullptr ||
      view_.any_lists_me()) {
    return false;
  }
  const auto has_job = [](const Ticket& ticket) { return is_job_client(ticket.claim.client); };
  return std::ranges::all_of(view_.states(), [&](const std::optional<State>& state) {
    return !state ||
           (std::ranges::all_of(record_of(*state).holders, is_job_client, &Holder::client) &&
            std::ranges::all_of(state->tickets, has_job));
  });
}

SessionOutput Session::finish(std::uint64_t at, Instant now) {
  INVARIANT(!setup_.job.empty());
  done_ = DoneJob{.key = setup_.job, .token = token_, .at = at, .who = setup_.who};
  return release(now);
}

SessionOutput Session::mark_start(Instant now) {
  return start_storing(
      [start = wall_time_](const Record& base, const ClientId& client, FencingToken token,
                           const OpId& op) {
        return dexlock::mark_start(base, client, token, start, op);
      },
      now);
}

SessionOutput Session::answer(std::string text, Instant now) {
  return start_storing(
      [text = std::move(text)](const Record& base, const ClientId&, FencingToken token,
                               const OpId& op) { return answer_plea(base, token, text, op); },
      now);
}

}  // namespace dexlock
