#include "client/backends/native/released_rounds.hpp"

#include <optional>
#include <utility>
#include <variant>

namespace dexlock {
namespace {

// Heartbeats of other locks share the connection, and wait behind this many synced promises.
constexpr int kCatchUpStepsAtOnce = 64;

std::uint64_t highest_round_in(const Request& request) {
  if (const auto* prepare = std::get_if<Prepare>(&request)) {
    return prepare->ballot.round;
  }
  if (const auto* accept = std::get_if<Accept>(&request)) {
    return accept->next.value_or(accept->ballot).round;
  }
  const auto* heartbeat = std::get_if<Heartbeat>(&request);
  return heartbeat != nullptr ? heartbeat->granted.round : 0;
}

// A server names the field that it cannot parse only in the text.
bool is_refusal_of_a_ballot(const Fault& fault) {
  return fault.kind == FaultKind::refused && fault.text.contains("ballot");
}

}  // namespace

struct ReleasedRounds::CatchUp {
  Where where;
  std::string name;
  Prepare prepare;
  Link::ReplyHandler handler;
  std::optional<std::uint64_t>
      reached{};                 // The server had promised this round at its last refusal.
  std::optional<Fault> fault{};  // This is the reason why a step has failed.
};

ReleasedRounds::ReleasedRounds(Sender send, std::string server, std::uint64_t step)
    : send_(std::move(send)), server_(std::move(server)), step_(step) {}

bool ReleasedRounds::may_be_refused(const Request& request) const {
  return highest_round_in(request) >
         (std::holds_alternative<Prepare>(request) ? step_ : kReleasedRoundMax);
}

void ReleasedRounds::request(const Where& where, const std::string& name, const Request& request,
                             Link::ReplyHandler handler) const {
  if (highest_round_in(request) > kReleasedRoundMax) {
    send_(where, name, request, explaining_refusal(std::move(handler)));
    return;
  }
  send_prepare(std::make_shared<CatchUp>(
      CatchUp{where, name, std::get<Prepare>(request), std::move(handler)}));
}

void ReleasedRounds::send_prepare(const std::shared_ptr<CatchUp>& catch_up) const {
  send_(catch_up->where, catch_up->name, catch_up->prepare,
        [this, catch_up](Reply&& reply) { on_prepare_reply(catch_up, std::move(reply)); });
}

// The server handles requests in order, so the repeated prepare also reports how far the steps got.
void ReleasedRounds::on_prepare_reply(const std::shared_ptr<CatchUp>& catch_up, Reply reply) const {
  const auto* answer = std::get_if<Answer>(&reply);
  if (answer == nullptr || answer->verdict != Verdict::far) {
    catch_up->handler(std::move(reply));
    return;
  }
  if (answer->state.promised.round <= catch_up->reached) {
    catch_up->handler(catch_up->fault ? Reply(*catch_up->fault) : std::move(reply));
    return;
  }
  catch_up->reached = answer->state.promised.round;
  const Ballot& wanted = catch_up->prepare.ballot;
  Prepare step{.ballot = {.epoch = wanted.epoch, .round = answer->state.promised.round + step_}};
  for (int sent = 0; sent < kCatchUpStepsAtOnce && step.ballot.round < wanted.round; ++sent) {
    send_(catch_up->where, catch_up->name, step, [catch_up](Reply&& result) {
      if (auto* fault = std::get_if<Fault>(&result)) {
        catch_up->fault = std::move(*fault);
      }
    });
    step.ballot.round += step_;
  }
  send_prepare(catch_up);
}

Link::ReplyHandler ReleasedRounds::explaining_refusal(Link::ReplyHandler handler) const {
  return [this, handler = std::move(handler)](Reply&& reply) {
    auto* fault = std::get_if<Fault>(&reply);
    if (fault != nullptr && is_refusal_of_a_ballot(*fault)) {
      fault->text = server_ +
                    ": this lock has used up the 2^31 round numbers that servers before version "
                    "0.6.0 can store; upgrade dex-lock on this server";
    }
    handler(std::move(reply));
  };
}

}  // namespace dexlock
