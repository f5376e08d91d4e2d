// How a simulated server answers each kind of request. This follows server/line_server.cpp.
#include <algorithm>
#include <chrono>
#include <utility>

#include "protocol/wire/brief_beats.hpp"
#include "protocol/wire/closed_fact.hpp"
#include "protocol/wire/durable_text.hpp"
#include "protocol/wire/line_fields.hpp"
#include "sim/base/message_text.hpp"
#include "sim/runtime/server.hpp"
#include "store/embedded_acceptor.hpp"

namespace dexlock::sim {
namespace {

Fault not_a_member() {
  return {FaultKind::not_member,
          "the client and this server disagree about which servers are in the group"};
}

}  // namespace

void Server::serve(Connection& connection, const NumberedRequest& request) {
  Call call{connection, request.id, std::chrono::microseconds(1)};
  queues_.heard(connection.number(), sim_.now());
  Response response = std::visit([&](const auto& asked) { return on(call, asked); }, request.line);
  sim_.trace([&] {
    const auto* asked = std::get_if<KeyRequest>(&request.line);
    const auto* answer = response ? std::get_if<Answer>(&*response) : nullptr;
    return name_ + " <- " + connection.client_name() + ' ' +
           (asked != nullptr ? asked->key + ' ' + request_text(asked->request)
                             : std::string(verb_of(request.line))) +
           ": " +
           (answer != nullptr ? reply_text(*answer)
            : response        ? reply_line({1, *response}).substr(2, 200)
                              : "-");
  });
  if (response) {
    connection.reply(request.id, std::move(*response), call.took);
  }
  push_queue_changes();
}

Server::Response Server::on(Call& call, const KeyRequest& asked) {
  if (sim_.planted(Plant::loaded_unsealed) && unsealed_ && unsealed_->is_at(asked.where)) {
    swap_with_unsealed();
    Response response = on(call, asked);
    swap_with_unsealed();
    return response;
  }
  if (!store_.is_at(asked.where)) {
    return not_a_member();
  }
  if (sim_.planted(Plant::former_member_counted)) {
    if (auto late = answer_as_former_member(asked)) {
      return std::move(*late);
    }
  }
  if (sim_.scenario.forming) {
    sim_.counts.add(Seen::forming_votes);
    sim_.checkers.forming.on_vote(index_, asked.where.group, sim_.now());
  }
  const auto* post = std::get_if<Post>(&asked.request);
  if (post != nullptr && post->connected && asked.brief && !call.connection.is_open()) {
    return std::nullopt;  // A real server would remove the ticket again at once.
  }
  const bool is_kept = post != nullptr && post->remove && sim_.planted(Plant::tickets_kept);
  auto instead =
      is_kept ? WaitQueues::Instead() : queues_.apply(call.connection.number(), asked, sim_.now());
  if (auto* fault = std::get_if<Fault>(&instead)) {
    return std::move(*fault);
  }
  const auto* other = std::get_if<Request>(&instead);
  auto reply = vote(other != nullptr ? KeyRequest{asked.where, asked.key, *other} : asked);
  if (StoredLock& lock = lock_named(asked.key);
      other != nullptr && post != nullptr && !lock.is_damaged) {
    commit(lock, asked.request, Step{.soft_changed = true});
  }
  if (!reply) {
    return std::nullopt;
  }
  auto* answer = std::get_if<Answer>(&*reply);
  if (answer == nullptr) {
    return std::get<Fault>(*reply);
  }
  if (answer->verdict == Verdict::promise || answer->verdict == Verdict::accepted) {
    call.took = sync_time();
  }
  if (answer->verdict == Verdict::accepted) {
    push(asked.key, answer->state, call.took);
  }
  show_queue(asked.key, answer->state, asked.brief, &asked.request);
  return std::move(*answer);
}

void Server::push_queue_changes() {
  for (const std::string& name : queues_.take_changed()) {
    if (is_up_ && store_.identity.active && watches_.watched(name) &&
        !lock_named(name).is_damaged) {
      push(name, answer_for(lock_named(name), Verdict::state).state, {});
    }
  }
}

void Server::push(const std::string& name, const State& state, Nanoseconds took) {
  for (const Watches::Id& id : watches_.concerned(name, state, queues_)) {
    if (const auto at = connections_.find(id.first); at != connections_.end()) {
      sim_.counts.add(Seen::pushes);
      Answer news{Verdict::state, state};
      show_queue(name, news.state, watches_.is_brief(id), nullptr);
      if (!news.state.queue || !sim_.planted(Plant::sleepers_not_woken)) {
        at->second->reply(id.second, std::move(news), took);
      }
    }
  }
}

Server::Response Server::on(Call& call, const Watch& asked) {
  if (store_.is_at(asked.where) && call.connection.is_open()) {
    static_cast<void>(watches_.add({call.connection.number(), call.id}, asked));
  }
  return on(call, KeyRequest{asked.where, asked.key, Read{}, asked.brief});
}

Server::Response Server::on(Call& call, const Unwatch& asked) {
  watches_.remove({call.connection.number(), asked.watch});
  return Pong{};
}

Server::Response Server::write(Call& call, const std::function<ServerReply()>& change) {
  if (sim_.fault(sim_.scenario.crash_in_write)) {
    if (happens(sim_.random, 500'000)) {
      change();
    }
    crash_while_writing();
    return std::nullopt;
  }
  if (is_full_ || sim_.fault(sim_.scenario.write_error)) {
    sim_.counts.add(Seen::writes_failed);
    return Fault{FaultKind::full, "cannot write to the store"};
  }
  call.took = sync_time();
  return change();
}

Server::Response Server::on_group_step(Call& call, const GroupStep& step) {
  return write(call, [&]() -> ServerReply {
    const auto stands = change_group(step);
    if (!stands) {
      return Fault{FaultKind::refused, stands.error().text};
    }
    if (step.kind == GroupStep::Kind::propose || step.kind == GroupStep::Kind::enter) {
      return GroupStands{stands->id, stands->epoch, stands->members};
    }
    return Activated{{stands->id, store_.identity.incarnation, stands->epoch}};
  });
}

Server::Response Server::on(Call& call, const ProposeGroup& asked) {
  return on_group_step(
      call, {.kind = GroupStep::Kind::propose, .group = {asked.group, asked.epoch, asked.members}});
}

Server::Response Server::on(Call& call, const ActivateGroup& asked) {
  return on_group_step(call,
                       {.kind = GroupStep::Kind::activate, .group = {asked.group, asked.epoch}});
}

Server::Response Server::on(Call& call, const EnterGroup& asked) {
  return on_group_step(call, {.kind = GroupStep::Kind::enter, .group = asked.group});
}

Server::Response Server::on(Call& call, const BeginEpoch& asked) {
  return on_group_step(call, {.kind = GroupStep::Kind::begin, .group = {asked.group, asked.epoch}});
}

Server::Response Server::on(Call& call, const ReadSealed& asked) {
  const Store& source =
      sim_.planted(Plant::loaded_by_first_answer) ? first_sealed(asked.epoch) : store_;
  const auto page = source.read_sealed(asked, wall_time());
  if (!page) {
    return fault_of(page.error());
  }
  call.connection.write_back(sealed_lines(call.id, page->parts, page->more), call.took);
  return std::nullopt;
}

Server::Response Server::on(Call& call, const LoadRecords& asked) {
  return write(call, [&]() -> ServerReply {
    const auto done =
        sim_.plant == Plant::none ? store_.load(asked, wall_time()) : load_planted(asked);
    return done ? ServerReply(Pong{}) : fault_of(done.error());
  });
}

Server::Response Server::on(Call& call, const ListKeys& asked) {
  if (!store_.is_at(asked.where)) {
    return not_a_member();
  }
  for (Keys& keys : keys_in_lines(store_.names())) {
    call.connection.reply(call.id, std::move(keys), call.took);
  }
  return std::nullopt;
}

Server::Response Server::on(Call& call, const CloseToNewNames& asked) {
  if (!store_.is_at(asked.where)) {
    return not_a_member();
  }
  Response closed = write(call, [&] {
    store_.closed_to = asked.where_to;
    return Pong{};
  });
  return closed && std::holds_alternative<Pong>(*closed) ? on(call, ListKeys{asked.where}) : closed;
}

// A simulated server keeps no history.
Server::Response Server::on(Call&, const ListHolds& asked) {
  return store_.is_at(asked.where) ? ServerReply(PastHolds{}) : not_a_member();
}

Server::Response Server::on(Call&, const AskFacts&) {
  constexpr std::uint64_t kDiskBytes = std::uint64_t{1} << 36U;
  ServerFacts facts;
  facts.uptime = sim_.now() + std::chrono::hours(1);
  facts.bytes = kDiskBytes;
  facts.free_bytes = is_full_ ? 0 : kDiskBytes / 2;
  add_closed_fact(facts, store_.closed_to);
  return facts;
}

Server::Response Server::on(Call&, const Ping&) { return Pong{}; }

Server::Response Server::on(Call& call, const AskQuiet& asked) {
  Response read = on(call, KeyRequest{asked.where, asked.key, Read{}});
  const auto* answer = read ? std::get_if<Answer>(&*read) : nullptr;
  if (answer == nullptr) {
    return read;
  }
  const StoredLock& lock = lock_named(asked.key);
  Moments granted = lock.granted;
  for (const Holder& holder : answer->state.value->holders) {
    if (holder.token < make_token(asked.where.epoch, 1) && store_.loaded_at) {
      granted[holder.token] = *store_.loaded_at;
    }
  }
  const auto latest = latest_sign(answer->state, lock.origins, granted);
  if (!latest) {
    return Fault{FaultKind::refused, "this server does not know the time of the last heartbeat"};
  }
  return Quiet{std::max(wall_time() - *latest, std::chrono::milliseconds(0))};
}

Server::Response Server::on(Call&, const BriefBeats& asked) {
  const auto beats = parse_brief_beats(asked.list);
  if (!beats || kind_ == ServerType::ssh) {
    return Fault{FaultKind::refused, "cannot parse the list of heartbeats"};
  }
  if (!store_.is_at(asked.where)) {
    return not_a_member();
  }
  BeatsNoted noted;
  for (const ListedBeat& beat : *beats) {
    StoredLock& lock = lock_named(std::string(beat.name));
    std::string next;
    const bool is_noted = !lock.is_damaged && note_brief_beat(beat, durable_text(lock.durable),
                                                              soft_text(lock.soft), next);
    noted.marks += is_noted ? BeatsNoted::kYes : BeatsNoted::kNo;
    if (is_noted) {
      sim_.counts.add(Seen::brief_beats);
      lock.soft = parse_soft(next).value();
      lock.checkers->evictions.on_beat_acknowledged(member_, parse_token(beat.token).value(),
                                                    beat.beat, sim_.now());
    }
  }
  return noted;
}

}  // namespace dexlock::sim
