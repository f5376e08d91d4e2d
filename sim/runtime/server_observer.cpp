#include "sim/runtime/server_observer.hpp"

#include "protocol/wire/brief_beats.hpp"
#include "protocol/wire/line_fields.hpp"
#include "sim/judge/checked_name.hpp"

namespace dexlock::sim {

void ServerObserver::on_identity(const ServerIdentity& before, const ServerIdentity& after) {
  if (!after.proposed) {
    return;
  }
  const Group& group = *after.proposed;
  if (group.epoch == Epoch{1} && before.proposed != group) {
    sim_.checkers.forming.on_proposal(server_, group, sim_.now());
  }
  if (after.active && (!before.active || before.proposed != group)) {
    if (group.epoch == Epoch{1} && !sim_.planted(Plant::vote_while_proposed)) {
      sim_.checkers.forming.on_active(server_, group, sim_.now());
    }
    sim_.checkers.on_epoch(group);
    voted_at_ = {group.id, after.incarnation, group.epoch};
  }
}

RegisterCheckers& ServerObserver::checkers_for(const Where& where, const std::string& name) {
  if (checkers_ == nullptr || where != where_ || name != name_) {
    where_ = where;
    name_ = name;
    member_ = sim_.checkers.peer_at(where).member;
    checkers_ = &sim_.checkers.register_of(where.group, checked_name(name, where.epoch));
  }
  return *checkers_;
}

void ServerObserver::on_reply(const ClientLine& request, const ServerReply& reply) {
  const auto* asked = std::get_if<KeyRequest>(&request);
  if (const auto* answer = std::get_if<Answer>(&reply); asked != nullptr && answer != nullptr) {
    on_answer(*asked, *answer);
  } else if (const auto* noted = std::get_if<BeatsNoted>(&reply)) {
    const auto& brief = std::get<BriefBeats>(request);
    const auto beats = parse_brief_beats(brief.list).value();
    for (std::size_t at = 0; at < beats.size(); ++at) {
      if (noted->marks.at(at) == BeatsNoted::kYes) {
        sim_.counts.add(Seen::brief_beats);
        RegisterCheckers& checkers = checkers_for(brief.where, std::string(beats[at].name));
        checkers.evictions.on_beat_acknowledged(member_, parse_token(beats[at].token).value(),
                                                beats[at].beat, sim_.now());
      }
    }
  }
}

void ServerObserver::on_answer(const KeyRequest& asked, const Answer& answer) {
  if (sim_.scenario.forming) {
    sim_.counts.add(Seen::forming_votes);
    sim_.checkers.forming.on_vote(server_, asked.where.group, sim_.now());
  }
  // A server may answer reads and posts from the state before their batch.
  if (std::holds_alternative<Read>(asked.request)) {
    return;
  }
  RegisterCheckers& checkers = checkers_for(asked.where, asked.key);
  if (const auto* post = std::get_if<Post>(&asked.request)) {
    checkers.queue.on_posted(member_, post->ticket, post->remove, sim_.now());
    if (post->remove) {
      checkers.on_ticket_removed(sim_.checkers.peer_at(asked.where), asked.where.epoch,
                                 post->ticket, answer.state.promised);
    }
    return;
  }
  const State& state = answer.state;
  const bool is_vote = answer.verdict == Verdict::accepted && !state.copied;
  checkers.on_applied(
      member_, asked.request, {.verdict = answer.verdict, .durable_changed = is_vote},
      {state.promised, state.fence, state.accepted, state.open, state.copied, state.value});
}

void ServerObserver::on_removed(const std::string& name, const Durable& durable) {
  sim_.counts.add(Seen::records_pruned);
  RegisterCheckers& checkers = checkers_for(voted_at_, name);
  checkers.on_removed(member_, durable);
}

}  // namespace dexlock::sim
