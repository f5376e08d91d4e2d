#include "client/engine/request_queue.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "protocol/record/record.hpp"

namespace dexlock {
namespace {

// A request with the heartbeats of many locks is a line of up to 16 KB.
constexpr std::size_t kManyBeatsCost = 16;
// A connection is replaced when this many requests in a row have timed out.
constexpr std::uint32_t kSilentMax = 2;
// However short of time a holder is, a briefer silence is an ordinary delay.
constexpr std::chrono::milliseconds kShortestSilence{500};
constexpr std::size_t kLateRepliesMax = 32768;
constexpr std::size_t kFaultsMax = 1024;

// A full store still takes promises and tickets, because it keeps them in memory.
bool may_still_be_full(const Fault& known, const Answer& answer) {
  return known.kind == FaultKind::full && answer.verdict != Verdict::accepted &&
         (answer.verdict == Verdict::promise || record_of(answer.state).is_free());
}

void note_access(const PendingRequest& pending, const Reply& reply) {
  using Access = Requester::Access;
  Access& access = pending.requester->access;
  const auto* fault = std::get_if<Fault>(&reply);
  if (fault == nullptr && pending.writes) {
    access = Access::may_write;
  } else if (fault != nullptr && fault->kind == FaultKind::denied && !pending.reads &&
             access == Access::unknown) {
    access = Access::denied;
  }
}

}  // namespace

RequestQueue::RequestQueue(RequestContext& context, QueueOwner& owner, ServerConnection& connection,
                           std::size_t server)
    : context_(context),
      owner_(owner),
      connection_(connection),
      state_(connection.state()),
      server_(server),
      limits_(context.request_limit, connection.call_delay(),
              connection.capabilities().times_its_calls) {
  size_windows();
  for (auto& [key, watch] : context_.watches) {
    watch.is_started.reset(server_);
  }
}

void RequestQueue::size_windows() {
  windows_.resize(Traffic::renewal, connection_.capabilities().renewal_window);
  windows_.resize(Traffic::ordinary, connection_.capabilities().ordinary_window);
}

// A holder whose heartbeat was refused has to write its record again before it can renew.
Traffic RequestQueue::traffic_of(const Requester& requester, const Request& request) const {
  if (std::holds_alternative<Heartbeat>(request)) {
    return Traffic::renewal;
  }
  const bool changes =
      std::holds_alternative<Prepare>(request) || std::holds_alternative<Accept>(request);
  if (!requester.renewal_refused || !changes) {
    return Traffic::ordinary;
  }
  const auto& backlog = windows_.backlog(Traffic::ordinary);
  const bool passes_post = !backlog.empty() && backlog.front().id <= requester.latest_post;
  return passes_post ? Traffic::ordinary : Traffic::renewal;
}

void RequestQueue::request(std::shared_ptr<const Requester> requester, const Send& send) {
  if (std::holds_alternative<Heartbeat>(send.request)) {
    requester->renewal_refused = false;
  } else if (std::holds_alternative<Post>(send.request)) {
    requester->latest_post = context_.next_id;
  }
  const Traffic traffic = traffic_of(*requester, send.request);
  enqueue({.requester = std::move(requester),
           .attempt = send.attempt,
           .reads = std::holds_alternative<Read>(send.request),
           .writes = std::holds_alternative<Post>(send.request) ||
                     std::holds_alternative<Accept>(send.request),
           .kind = send.request.index(),
           .traffic = traffic},
          &send.request);
}

void RequestQueue::request(std::shared_ptr<const Requester> requester,
                           std::shared_ptr<const ManyBeats> beats) {
  enqueue({.requester = std::move(requester),
           .beats = std::move(beats),
           .traffic = Traffic::renewal,
           .cost = kManyBeatsCost},
          nullptr);
}

void RequestQueue::change_watch(const LockAndClient& key, bool starts) {
  context_.watches.at(key).is_started[server_] = starts;
  enqueue({.watch = std::make_unique<WatchChange>(key, starts)}, nullptr);
  // NOLINTNEXTLINE(*.NewDeleteLeaks): The request's unique_ptr frees the change.
}

void RequestQueue::enqueue(PendingRequest&& pending, const Request* request) {
  // No session retries the removal of a ticket, and a connected ticket does not expire.
  const auto* post = std::get_if<Post>(request);
  const bool removes_ticket = post != nullptr && post->remove;
  if (Link* overdue = connection_.overdue_link(); removes_ticket && !state_.connected && overdue) {
    overdue->request(owner_.place(server_), pending.requester->name, *request, [](const Reply&) {});
  }
  if (!pending.watch && !removes_ticket && windows_.load(pending.traffic) >= context_.pending_max) {
    fail_later(pending,
               {FaultKind::busy, state_.shown + ": too many requests are pending for this server"});
  } else if (windows_.has_room(pending.traffic)) {
    enter_window(std::move(pending), request);
  } else {
    pending.id = context_.next_id++;
    pending.since = context_.runtime.steady_now();
    pending.request = request != nullptr ? std::make_unique<Request>(*request) : nullptr;
    windows_.add_to_backlog(std::move(pending));
  }
}

void RequestQueue::enter_window(PendingRequest&& entering, const Request* request) {
  if (entering.watch) {
    // A link reports no reply to a change of a watch, so the reply to the next request stands for
    // it. After many changes in a row, a ping is that request.
    send(*entering.watch);
    if (++watch_changes_ < windows_.size(Traffic::ordinary) / 2) {
      return;
    }
    entering = {.requester = std::make_shared<const Requester>(
                    "", [](std::size_t, AttemptId, const Reply&) {})};
  }
  if (entering.traffic == Traffic::ordinary) {
    entering.cost += std::exchange(watch_changes_, 0);
  }
  entering.id = context_.next_id++;
  entering.since = context_.runtime.steady_now();
  PendingRequest& pending = windows_.enter(std::move(entering));
  if (owner_.takes_requests(server_)) {
    send(pending, request);
  } else if (request != nullptr && !pending.request) {
    pending.request = std::make_unique<Request>(*request);
  }
  owner_.wake_by(limits_.deadline(pending));
}

// A session has given up a request that has waited for its whole time limit, so sending it would
// only delay the retry. Tickets are the exception, because no session waits for their replies.
void RequestQueue::fill_windows() {
  for (const Traffic traffic : {Traffic::renewal, Traffic::ordinary}) {
    while (auto next = windows_.take_next(traffic)) {
      const Request* request = next->request.get();
      if (next->watch || std::get_if<Post>(request) != nullptr ||
          context_.runtime.steady_now() < limits_.deadline(*next)) {
        enter_window(std::move(*next), request);
      } else {
        fail_later(*next, {FaultKind::busy, state_.shown + ": too slow for the number of requests "
                                                           "from this process"});
      }
    }
  }
  if (context_.on_progress) {
    context_.on_progress();
  }
}

void RequestQueue::send(PendingRequest& pending, const Request* request) {
  const std::uint64_t id = pending.id;
  pending.sent = true;
  pending.sent_at = context_.runtime.steady_now();
  pending.link_id = state_.link_id;
  if (request != nullptr) {
    state_.link->request(owner_.place(server_), pending.requester->name, *request,
                         [this, id](const Reply& reply) { on_reply(id, reply); });
  } else if (pending.beats) {
    state_.link->ask(BriefBeats{owner_.place(server_), pending.beats->list},
                     [this, id](const Told& told) { on_noted(id, told); });
  } else {
    state_.link->ask(Ping{}, [this, id](const Told&) { take_in_flight(id); });
  }
}

void RequestQueue::send(const WatchChange& change) {
  const auto& [name, client] = change.key;
  if (!change.starts) {
    state_.link->unwatch(name, client);
    return;
  }
  const auto watch = context_.watches.find(change.key);
  if (watch == context_.watches.end()) {
    return;
  }
  watch->second.is_started[server_] = owner_.takes_requests(server_);
  if (owner_.takes_requests(server_)) {
    state_.link->watch(owner_.place(server_), name, client,
                       [this, weak = std::weak_ptr(watch->second.handler)](const Answer& answer) {
                         const auto handler = weak.lock();
                         if (handler && answer.state.promised.epoch == owner_.epoch().value) {
                           (*handler)(server_, answer);
                         }
                       });
  }
}

void RequestQueue::send_unsent() {
  for (PendingRequest& pending : windows_.in_flight()) {
    if (!pending.sent && !pending.held_back) {
      send(pending, pending.request.get());
    }
  }
}

void RequestQueue::start_watches() {
  for (const auto& [key, watch] : context_.watches) {
    if (!watch.is_started[server_]) {
      change_watch(key, true);
    }
  }
  fill_windows();
}

void RequestQueue::stop_watches() {
  for (const auto& [key, watch] : context_.watches) {
    if (watch.is_started[server_]) {
      state_.link->unwatch(key.first, key.second);
    }
  }
  for (const PendingRequest& waiting : windows_.backlog(Traffic::ordinary)) {
    if (waiting.watch && !waiting.watch->starts) {
      send(*waiting.watch);
    }
  }
}

void RequestQueue::on_greeting() {
  timeouts_in_a_row_ = 0;
  faults_.clear();
}

// A single server remembers a promise only for its connection. On a later connection, an accept
// could match the same ballot that a handover has promised since, and overwrite the newer record.
void RequestQueue::on_disconnect(bool is_only_server) {
  for (auto& [key, watch] : context_.watches) {
    watch.is_started.reset(server_);
  }
  watch_changes_ = 0;
  windows_.remove_from_backlogs([&](const PendingRequest& waiting) {
    const bool is_unsafe = is_only_server && std::get_if<Accept>(waiting.request.get()) != nullptr;
    if (is_unsafe) {
      fail_later(waiting, {FaultKind::unreachable, state_.shown + ": the connection was closed"});
    }
    return is_unsafe || waiting.watch;
  });
}

void RequestQueue::on_link_closed(std::uint64_t link_id) {
  std::erase_if(late_, [&](const auto& one) { return one.second.link_id == link_id; });
}

void RequestQueue::on_reply(std::uint64_t id, const Reply& reply) {
  const auto* fault = std::get_if<Fault>(&reply);
  const Capabilities& server = connection_.capabilities();
  if (fault != nullptr && fault->kind == FaultKind::not_member && owner_.on_wrong_epoch(server_) &&
      server.changes_members) {
    if (PendingRequest* refused = windows_.find(id)) {
      refused->sent = false;
      refused->held_back = std::make_unique<Fault>(*fault);
      timeouts_in_a_row_ = 0;
      return;
    }
  }
  const auto pending = take_answered(id, fault);
  if (!pending) {
    return;
  }
  const Requester& requester = *pending->requester;
  const auto* answer = std::get_if<Answer>(&reply);
  if (answer != nullptr && answer->state.promised.epoch != owner_.epoch().value) {
    requester.on_reply(
        server_, pending->attempt,
        Fault{FaultKind::corrupt, state_.shown + ": its reply is for a different list of "
                                                 "servers; run dex-lock doctor"});
    return;
  }
  // A compare-and-swap store does not write a promise, so the cause of a failed write still holds.
  const bool only_read =
      pending->reads ||
      (answer != nullptr && answer->verdict == Verdict::promise && !server.writes_promises);
  note_fault(*pending, reply, only_read);
  if (answer != nullptr &&
      (answer->verdict == Verdict::fenced || answer->verdict == Verdict::behind)) {
    requester.renewal_refused = true;
  }
  if (answer != nullptr && !only_read && pending->link_id == state_.link_id) {
    connection_.close_overdue();
  }
  requester.on_reply(server_, pending->attempt, reply);
}

void RequestQueue::note_fault(const PendingRequest& pending, const Reply& reply, bool only_read) {
  const std::string& name = pending.requester->name;
  note_access(pending, reply);
  if (const auto* fault = std::get_if<Fault>(&reply)) {
    if (faults_.size() >= kFaultsMax && !faults_.contains(name)) {
      faults_.erase(faults_.begin());
    }
    faults_[name] = *fault;
    if (fault->kind == FaultKind::denied) {
      denied_at_ = context_.runtime.steady_now();
      state_.link->on_denied();
    }
  } else if (const Fault* known = fault_of(name);
             known != nullptr && !may_still_be_full(*known, std::get<Answer>(reply)) &&
             (!only_read || known->kind == FaultKind::denied)) {
    faults_.erase(name);
  }
}

const Fault* RequestQueue::fault_of(const std::string& name) const {
  const auto found = faults_.find(name);
  return found == faults_.end() ? nullptr : &found->second;
}

// After a fault, each lock sends its own heartbeat, whose answer shows what the fault means for it.
void RequestQueue::on_noted(std::uint64_t id, const Told& told) {
  const auto* fault = std::get_if<Fault>(&told);
  if (const auto pending = take_answered(id, fault)) {
    if (fault == nullptr && pending->link_id == state_.link_id) {
      connection_.close_overdue();
    }
    const auto* noted = std::get_if<BeatsNoted>(&told);
    pending->beats->on_noted(server_, noted != nullptr ? *noted : BeatsNoted{});
  }
}

std::optional<PendingRequest> RequestQueue::take_in_flight(std::uint64_t id) {
  auto taken = windows_.take(id);
  if (!taken) {
    return taken;
  }
  if (taken->traffic == Traffic::renewal) {
    newest_renewed_ = std::max(newest_renewed_, id);
  } else {
    ++context_.replies;
  }
  fill_windows();
  return taken;
}

// Returns the request if its sender still needs the reply. After a timeout, that is only true of a
// renewal, because the session has already repeated any other request. A late promise must
// never count, because a single server remembers it only for its own connection.
std::optional<PendingRequest> RequestQueue::take_answered(std::uint64_t id, const Fault* fault) {
  const bool is_from_server = fault == nullptr || fault->kind != FaultKind::unreachable;
  auto late = late_.extract(id);
  auto taken = late ? std::optional(std::move(late.mapped())) : take_in_flight(id);
  if (!taken || taken->link_id == state_.link_id) {
    timeouts_in_a_row_ = 0;
  }
  if (taken && is_from_server) {
    replied_at_ = context_.runtime.steady_now();
    limits_.measure(*taken, replied_at_);
  }
  if (!taken || (!late && !taken->held_back)) {
    return taken;
  }
  if (!late) {
    fail_later(*taken, *taken->held_back);
  }
  const auto is_on_same_link = [&](const auto& one) {
    return one.second.link_id == taken->link_id;
  };
  // A lost call to an external store blocks only its own lock. If a reply for another lock brought
  // the link back, that could cancel every new connection, and the lock would stay blocked.
  const auto is_stuck = [&, now = context_.runtime.steady_now()](const auto& one) {
    // A ping has no kind, and stays in the list after its reply.
    return is_on_same_link(one) && one.second.kind != std::variant_npos &&
           now - one.second.sent_at > kCallsPerRequestMax * (now - taken->sent_at);
  };
  if (is_from_server && !state_.connected &&
      (!connection_.capabilities().times_its_calls || std::ranges::none_of(late_, is_stuck))) {
    owner_.on_overdue_reply(server_, taken->link_id);
  }
  if (taken->link_id != state_.link_id && std::ranges::none_of(late_, is_on_same_link)) {
    connection_.close_overdue(taken->link_id);  // It has nothing left to answer.
  }
  if (fault != nullptr || taken->traffic != Traffic::renewal) {
    taken.reset();
  }
  return taken;
}

void RequestQueue::expire() {
  const SteadyTime now = context_.runtime.steady_now();
  for (const PendingRequest& pending : windows_.in_flight()) {
    // An external store may need several calls for a renewal, and its link reports a silent call.
    const SteadyTime due = connection_.capabilities().times_its_calls
                               ? pending.since + limits_.limit(pending.traffic)
                               : limits_.deadline(pending);
    // A server that has answered a later renewal first is overloaded, and not silent.
    timeouts_in_a_row_ += pending.sent && due <= now && pending.id > newest_renewed_ ? 1U : 0U;
  }
  fail_requests(now, state_.shown + ": no answer in time");
  if (state_.connected && timeouts_in_a_row_ >= kSilentMax) {
    timeouts_in_a_row_ = 0;
    owner_.on_silence(server_,
                      Error{Errc::no_quorum, state_.shown + ": not responding; reconnecting"});
  }
  fill_windows();
}

bool RequestQueue::is_unresponsive_for(SteadyTime::duration length) {
  const SteadyTime now = context_.runtime.steady_now();
  if (const std::uint64_t progress = state_.link->progress();
      std::exchange(progress_, progress) != progress &&
      connection_.capabilities().times_its_calls) {
    replied_at_ = now;
  }
  const auto oldest = std::ranges::find_if(windows_.in_flight(), &PendingRequest::sent);
  return oldest != windows_.in_flight().end() &&
         now - std::max(oldest->sent_at, replied_at_) >=
             std::max<SteadyTime::duration>(
                 {length, kShortestSilence, ReplyDelay::kTolerance * limits_.reply_delay()});
}

void RequestQueue::fail_requests(SteadyTime due_by, const std::string& why) {
  const auto fails = [&](const PendingRequest& pending) {
    const bool is_due = !pending.watch && limits_.deadline(pending) <= due_by;
    if (is_due) {
      fail_later(pending, {FaultKind::unreachable, why});
    }
    return is_due;
  };
  const std::uint64_t open_link = state_.connected ? state_.link_id : connection_.overdue_link_id();
  bool has_failed = false;
  windows_.remove_in_flight([&](PendingRequest& pending) {
    if (!fails(pending)) {
      return false;
    }
    if (pending.sent && pending.link_id == open_link && late_.size() < kLateRepliesMax) {
      late_.emplace(std::uint64_t{pending.id}, std::move(pending));
    }
    return has_failed = true;
  });
  if (due_by == SteadyTime::max() || (has_failed && !owner_.takes_requests(server_))) {
    windows_.remove_from_backlogs(fails);
    fill_windows();
  }
}

void RequestQueue::hold_back_sent(const std::string& why) {
  for (PendingRequest& pending : windows_.in_flight()) {
    if (std::exchange(pending.sent, false)) {
      pending.held_back = std::make_unique<Fault>(Fault{FaultKind::unreachable, why});
    }
  }
}

void RequestQueue::fail_held_back() {
  windows_.remove_in_flight([this](const PendingRequest& pending) {
    if (pending.held_back) {
      if (faults_.size() < kFaultsMax) {
        faults_[pending.requester->name] = *pending.held_back;
      }
      fail_later(pending, *pending.held_back);
    }
    return pending.held_back != nullptr;
  });
  fill_windows();
}

void RequestQueue::drop_all() {
  windows_.remove_in_flight([](const PendingRequest&) { return true; });
  late_.clear();
  connection_.close_overdue();
  windows_.remove_from_backlogs([](const PendingRequest& waiting) { return !waiting.watch; });
  fill_windows();
}

void RequestQueue::fail_later(const PendingRequest& pending, Fault fault) {
  context_.runtime.post(context_.alive.only(
      [server = server_, requester = pending.requester, attempt = pending.attempt,
       fault = std::move(fault)] { requester->on_reply(server, attempt, fault); }));
}

}  // namespace dexlock
