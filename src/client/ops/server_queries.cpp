#include "client/ops/server_queries.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "base/invariant.hpp"
#include "client/engine/server_list.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// A server is not reconnected more often than this.
constexpr milliseconds kReconnectPause{3'000};
// After the event loop has stood still, it gets this long to read what has arrived meanwhile.
constexpr milliseconds kCatchUpTime{50};
// If a check is this late, the process was paused or busy.
constexpr milliseconds kLateCheck{150};
// No event reports a link's progress or a pause of this process. While a server is awaited, both
// are therefore sampled a few times within the limit.
constexpr int kSamplesPerLimit = 8;
constexpr milliseconds kLongestSampleGap{1'000};
// A handshake of several calls may take this many times the limit, as long as it makes progress.
constexpr int kHandshakeCallsMax = 8;

// A test write leaves nothing behind, so it is as safe to repeat as a read.
bool is_repeatable(const Question& question) {
  return std::visit(
      []<class Asked>(const Asked& asked) {
        if constexpr (std::same_as<Asked, TryCommit>) {
          return asked.rehearsal.empty();
        } else {
          return OneOf<Asked, Ping, ListKeys, ListLocks, ListHolds, AskFacts, AskQuiet>;
        }
      },
      question);
}

bool is_same_member(const ServerIdentity& a, const ServerIdentity& b) {
  return a.incarnation == b.incarnation && a.proposed == b.proposed && a.active == b.active;
}

}  // namespace

ServerQueries::ServerQueries(Runtime& runtime, const ClusterOptions& options,
                             const QueryLimits& limits)
    : limits_(limits),
      settings_{runtime, options.config, options.link_state, options.keeper},
      remembered_(options.remembered_group),
      assembly_(new_assembly(config(), remembered_)),
      queues_(config().servers.size()),
      timer_(runtime, [this] { check(); }) {
  settings_.must_exist = config().names_group(remembered_);
  // ssh must not give up before the limit. An external store keeps its short estimate, so that it
  // can pass over a dead endpoint within the limit.
  if (!any_server(config(), &Capabilities::times_its_calls)) {
    const bool awaits_login = !limits.is_strict || limits.is_live;
    settings_.assumed_delay =
        std::max({limits.answer, limits.login, awaits_login ? kSlowLoginLimit : milliseconds()}) /
        ReplyDelay::kTolerance;
  }
  make_connections();
}

void ServerQueries::make_connections() {
  for (ServerConnection& connection : connections_) {
    connection.disconnect();
  }
  connections_.clear();
  for (std::size_t index = 0; index < config().servers.size(); ++index) {
    connections_.emplace_back(
        settings_, index,
        ServerConnection::Handlers{
            .on_greeting = [this, index](const LinkGreeting& said) { on_greeting(index, said); },
            .on_down = [this, index](Error why) { on_link_down(index, std::move(why)); },
            .may_bring_back = [this, index] { return limits_.is_live || server(index).opening; }});
  }
}

// The only step that changes nothing asks a server to read its group again and report it.
void ServerQueries::on_greeting(std::size_t index, const LinkGreeting& greeting) {
  Queue& queue = queues_[index];
  if (const auto resumed = std::exchange(queue.resumption, std::nullopt);
      resumed && !is_same_member(resumed->identity, greeting.identity)) {
    on_down(index, resumed->why);
    return;
  }
  connections_[index].note_greeting(greeting);
  queue.timeout_cause.reset();
  queue.delay.replace(*server(index).greeted_after, steady_now());
  for (const GroupStep& step : assembly_.on_identity(index, greeting.identity)) {
    if (step.kind != GroupStep::Kind::look) {
      continue;
    }
    const ConnectionState& asked = server(step.server);
    asked.link->change_group(step, [this, step, &asked, before = asked.disconnects](auto stored) {
      if (!stored && asked.connected && asked.disconnects == before) {
        on_down(step.server, stored.error());
      }
    });
    connections_[step.server].await_second_greeting();
    on_change(step.server);
  }
  on_change(index);
  send_waiting(index);
}

void ServerQueries::on_link_down(std::size_t index, Error why) {
  Queue& queue = queues_[index];
  const ConnectionState& one = server(index);
  if (!repeats_reads_ || !one.connected || one.opening || !queue.has_only_read ||
      !connections_[index].take_second_chance(why)) {
    on_down(index, std::move(why));
    return;
  }
  for (auto& [id, query] : std::exchange(queue.sent, {})) {
    queue.waiting.push_back(std::move(query));
  }
  queue.resumption = {one.greeting->identity, std::move(why)};
  queue.heard = steady_now();
  connections_[index].reconnect();
}

void ServerQueries::on_down(std::size_t index, Error why) {
  connections_[index].disconnect();
  assembly_.on_down(index, why.text);
  connections_[index].note_failure(std::move(why));
  on_change(index);
}

ServerQueries::~ServerQueries() {
  for (std::size_t index = 0; index < size(); ++index) {
    if (server(index).connected && !awaits_answer(index)) {
      server(index).link->keep();
    }
  }
}

void ServerQueries::start_connecting(bool follows_group, bool is_urgent) {
  // The handshake may predate the current epoch. A dashboard may also predate the group itself.
  const bool may_have_joined =
      follows_group || (assembly_.group() && assembly_.group()->epoch.value > 1);
  for (std::size_t index = 0; index < size(); ++index) {
    const ConnectionState& one = server(index);
    connections_[index].destroy_closed_links();
    const bool is_due = is_urgent || steady_now() - one.opened >= kReconnectPause;
    const bool may_be_stale =
        queues_[index].was_denied || (may_have_joined && !assembly().votes(index));
    if (queues_[index].outdated ||
        (one.connected ? may_be_stale && is_due : !one.opening && (!one.down || is_due))) {
      queues_[index] = {.heard = steady_now()};
      connections_[index].disconnect();
      connections_[index].open();
    }
  }
}

bool ServerQueries::move_to(const Group& group) {
  auto entries = parse_server_entries(group.addresses);
  if (group.addresses.empty() || !entries) {
    return false;
  }
  settings_.config.servers = std::move(*entries);
  assembly_ = Assembly(group, group_digest);
  make_connections();
  for (ServerConnection& connection : connections_) {
    connection.open();
  }
  queues_.assign(size(), {.heard = steady_now()});
  return true;
}

void ServerQueries::on_change(std::size_t index) {
  Queue& queue = queues_[index];
  queue.heard = steady_now();
  if (!server(index).connected) {
    queue.sent.clear();
    queue.waiting.clear();
    queue.resumption.reset();
  } else if (server(index).opening && !queue.sent.empty()) {
    drop(index, "reconnecting");  // The new connection would lose the answers.
  }
  check_soon();
}

void ServerQueries::drop(std::size_t index, const std::string& why) {
  on_down(index, Error{Errc::no_quorum, server(index).shown + ": " + why});
}

template <class Handler>
auto ServerQueries::on_answer(std::size_t index, std::uint64_t id, Handler handler) {
  return [this, index, id, handler = std::move(handler)](const auto& answer) {
    if (canceled_) {
      return;
    }
    const Fault* fault = nullptr;
    if constexpr (requires { std::get_if<Fault>(&answer); }) {
      fault = std::get_if<Fault>(&answer);
    }
    if (take_answered(index, id, fault)) {
      handler(answer);
    }
    send_waiting(index);
    check_soon();
  };
}

// Returns false if the query is sent again.
bool ServerQueries::take_answered(std::size_t index, std::uint64_t id, const Fault* fault) {
  Queue& queue = queues_[index];
  auto entry = queue.sent.extract(id);
  if (!entry) {
    return false;
  }
  Query& query = entry.mapped();
  const SteadyTime now = steady_now();
  const SteadyTime::duration silence = now - std::exchange(queue.heard, now);
  if (repeats_reads_ && query.is_read && may_be_transient(fault) &&
      is_quick_error(now - query.sent_at, queue.delay.value()) &&
      !std::exchange(query.was_repeated, true)) {
    queue.waiting.push_back(std::move(query));
    return false;
  }
  queue.delay.observe(silence, now);
  queue.answered = true;
  queue.faulted = queue.faulted || fault != nullptr;
  queue.was_denied |= fault != nullptr && fault->kind == FaultKind::denied && !query.is_write_test;
  queue.outdated = queue.outdated || (fault != nullptr && fault->kind == FaultKind::not_member);
  return true;
}

void ServerQueries::ask(std::size_t index, Question question,
                        std::function<void(const Told&)> handler) {
  const bool is_read = is_repeatable(question);
  const bool is_write_test = std::holds_alternative<TryCommit>(question);
  auto send = [this, index, question = std::move(question), handler = std::move(handler)](auto id) {
    server(index).link->ask(question, on_answer(index, id, handler));
  };
  enqueue(index, {std::move(send), is_read, is_write_test});
}

void ServerQueries::change_group(std::size_t index, GroupStep step,
                                 std::function<void(const Result<Group>&)> handler) {
  enqueue(index, {[this, index, step = std::move(step), handler = std::move(handler)](auto id) {
            server(index).link->change_group(step, on_answer(index, id, handler));
          }});
}

void ServerQueries::request(std::size_t index, const std::string& name, Request request,
                            std::function<void(const Reply&)> handler) {
  const bool is_read = std::holds_alternative<Read>(request);
  auto send = [this, index, name, request = std::move(request),
               handler = std::move(handler)](auto id) {
    server(index).link->request(place(index), name, request, on_answer(index, id, handler));
  };
  enqueue(index, {std::move(send), is_read});
}

void ServerQueries::enqueue(std::size_t index, Query query) {
  Queue& queue = queues_[index];
  if (queue.resumption && !query.is_read) {
    on_down(index, Error(queue.resumption->why));
  }
  if (!(server(index).connected || queue.resumption) || canceled_) {
    return;
  }
  if (!queue.is_busy()) {
    queue.heard = steady_now();
  }
  queue.has_only_read = queue.has_only_read && query.is_read;
  queue.waiting.push_back(std::move(query));
  send_waiting(index);
}

void ServerQueries::send_waiting(std::size_t index) {
  Queue& queue = queues_[index];
  while (server(index).connected && !queue.waiting.empty() && queue.sent.size() < kAskedAtOnce) {
    Query& query = queue.sent[++last_query_] = std::move(queue.waiting.front());
    queue.waiting.pop_front();
    query.sent_at = steady_now();
    query.send(last_query_);
  }
}

milliseconds ServerQueries::reply_limit(std::size_t index, milliseconds usual) const {
  return limits_.is_strict ? usual
                           : std::chrono::floor<milliseconds>(queues_[index].delay.limit(usual));
}

milliseconds ServerQueries::handshake_limit(milliseconds usual) const {
  if (limits_.is_strict || limits_.is_live || all_servers(config(), &Capabilities::is_local)) {
    return usual;
  }
  std::size_t connected = 0;
  milliseconds limit = std::max(usual, kGreetingLimit);
  for (std::size_t index = 0; index < size(); ++index) {
    if (const ConnectionState& one = server(index); one.connected && one.greeted_after) {
      ++connected;
      limit = std::max(
          limit, std::chrono::floor<milliseconds>(ReplyDelay::kTolerance * *one.greeted_after));
    }
  }
  return connected < majority(size()) ? std::max(limit, kSlowLoginLimit) : limit;
}

void ServerQueries::wait(Condition condition, Runtime::Task then) {
  condition_ = std::move(condition);
  then_ = std::move(then);
  wait_started_ = steady_now();
  next_check_ = SteadyTime::max();
  check_soon();
}

void ServerQueries::cancel() {
  canceled_ = true;
  condition_ = nullptr;
  then_ = nullptr;
  timer_.cancel();
}

bool ServerQueries::has_reached(SteadyTime time) {
  if (steady_now() >= time) {
    return true;
  }
  next_check_ = std::min(next_check_, time);
  return false;
}

bool ServerQueries::is_unresponsive_for(std::size_t index, SteadyTime::duration length) {
  return has_reached(queues_[index].heard + length);
}

SteadyTime::duration ServerQueries::grace_since(SteadyTime start) const {
  return std::max<SteadyTime::duration>(*limits_.grace, 2 * (steady_now() - start));
}

ServerQueries::Condition ServerQueries::all_connected(bool follows_group) {
  return [this, follows_group, start = steady_now(),
          grace = std::optional<SteadyTime::duration>()]() mutable {
    if (limits_.grace && !grace &&
        (voters().size() >= majority(size()) || (follows_group && assembly().moved_to()))) {
      grace = grace_since(start);
    }
    const milliseconds limit = handshake_limit(limits_.connect);
    for (std::size_t index = 0; index < size(); ++index) {
      if (server(index).opening && (!grace || !is_unresponsive_for(index, *grace)) &&
          !has_reached(std::max(start, queues_[index].heard) + limit)) {
        return has_reached(start + kHandshakeCallsMax * limit);
      }
    }
    return true;
  };
}

ServerQueries::Condition ServerQueries::all_answered() {
  return [this, start = steady_now(), grace = std::optional<SteadyTime::duration>()]() mutable {
    if (limits_.grace && majority_has_answered()) {
      grace = grace.value_or(grace_since(start));
      for (std::size_t index = 0; index < size(); ++index) {
        if (awaits_answer(index) && is_unresponsive_for(index, *grace)) {
          drop(index, "no answer yet (a majority has already answered)");
        }
      }
    }
    if (std::ranges::any_of(queues_, &Queue::is_busy)) {
      return false;
    }
    for (Queue& queue : queues_) {
      queue.answered = false;
      queue.faulted = false;
    }
    return true;
  };
}

bool ServerQueries::majority_has_answered() const {
  std::size_t answered = 0;
  for (std::size_t index = 0; index < size(); ++index) {
    const Queue& queue = queues_[index];
    answered += voter(index) && queue.answered && !queue.faulted && !queue.is_busy() ? 1U : 0U;
  }
  return answered >= majority(size());
}

// The check is posted, so that a wait never ends inside a link's handler.
void ServerQueries::check_soon() {
  if (condition_ && !std::exchange(check_posted_, true)) {
    runtime().post(alive_.only([this] {
      check_posted_ = false;
      check();
    }));
  }
}

void ServerQueries::check() {
  if (!condition_) {
    return;
  }
  note_progress();
  next_check_ = SteadyTime::max();
  const SteadyTime before = steady_now();
  if (condition_()) {
    condition_ = nullptr;
    timer_.cancel();
    std::exchange(then_, nullptr)();
    return;
  }
  // The condition may block, for example while it writes a progress line to a stopped terminal.
  const SteadyTime after = steady_now();
  for (std::size_t index = 0; index < size(); ++index) {
    if (after - before > kLateCheck) {
      queues_[index].heard = std::min(queues_[index].heard + (after - before), after);
    }
    enforce_limit(index);
  }
  timer_.set(next_check_);
}

void ServerQueries::note_progress() {
  const SteadyTime now = steady_now();
  const bool was_paused = now - kLateCheck > next_check_;
  for (std::size_t index = 0; index < size(); ++index) {
    Queue& queue = queues_[index];
    const std::uint64_t progress = server(index).link->progress();
    if (std::exchange(queue.progress, progress) < progress) {
      queue.heard = now;
    } else if (was_paused) {
      queue.heard = std::min(queue.heard + (now - next_check_) + kCatchUpTime, now);
    }
  }
}

void ServerQueries::enforce_limit(std::size_t index) {
  const ConnectionState& one = server(index);
  if (!one.opening && !awaits_answer(index)) {
    return;
  }
  const milliseconds limit = one.opening ? handshake_limit(std::max(limits_.answer, limits_.login))
                                         : reply_limit(index, limits_.answer);
  if (is_unresponsive_for(index, limit) && has_reached(wait_started_ + kCatchUpTime)) {
    // The link to an external store can also explain an open call.
    const std::string cause =
        one.opening || capabilities(index).times_its_calls ? one.link->instead_of_greeting() : "";
    queues_[index].timeout_cause = cause;
    if (limits_.is_live && !one.connected) {
      connections_[index].set_aside(false, [] {});
    }
    const bool has_chosen_limit = limits_.is_strict && !limits_.is_live && one.opening;
    drop(index, fmt::format("{} within {:g} s{}{}",
                            one.opening ? "no handshake from a lock server" : "no answer",
                            std::chrono::duration<double>(limit).count(), cause,
                            has_chosen_limit ? "; if it is only slow, raise --patience" : ""));
    return;
  }
  const milliseconds gap = std::min(limit, limits_.grace.value_or(limit)) / kSamplesPerLimit;
  next_check_ =
      std::min(next_check_, steady_now() + std::clamp(gap, kCatchUpTime, kLongestSampleGap));
}

bool ServerQueries::voter(std::size_t index) const {
  return server(index).connected && assembly().votes(index) &&
         assembly().fatal_problem() == nullptr;
}

std::vector<std::size_t> ServerQueries::voters() const {
  std::vector<std::size_t> indices;
  for (std::size_t index = 0; index < size(); ++index) {
    if (voter(index)) {
      indices.push_back(index);
    }
  }
  return indices;
}

Where ServerQueries::place(std::size_t index) const {
  const ServerIdentity& identity = server(index).greeting->identity;
  INVARIANT(identity.proposed.has_value());
  return {identity.proposed->id, identity.incarnation, identity.proposed->epoch};
}

}  // namespace dexlock
