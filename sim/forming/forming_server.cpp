#include "sim/forming/forming_server.hpp"

namespace dexlock::sim {
namespace {

constexpr std::uint64_t kIncarnations = 1'000'000'000'000;

}  // namespace

FormingServer::FormingServer(std::size_t index, FormingContext& context)
    : index_(index), context_(context) {
  store_.incarnation = "i" + std::to_string(context.random.below(kIncarnations));
  context_.judge.on_store(index_, store_.incarnation);
}

void FormingServer::wipe() {
  context_.counts.add(Seen::stores_wiped);
  context_.note("s" + std::to_string(index_), "is wiped");
  if (!context_.planted(Plant::wiped_member_votes)) {
    store_ = ServerIdentity{};
    store_.incarnation = "i" + std::to_string(context_.random.below(kIncarnations));
  }
  context_.judge.on_store(index_, store_.incarnation);
}

std::optional<FormingReply> FormingServer::serve(const FormingRequest& request) {
  if (!up_) {
    return std::nullopt;
  }
  const bool crashes =
      !context_.healed && happens(context_.random, context_.scenario.crash_in_write);
  if (crashes) {
    context_.counts.add(Seen::machine_crashes);
    context_.note("s" + std::to_string(index_), "crashes in the middle of a request");
    if (happens(context_.random, 500'000)) {
      static_cast<void>(carry_out(request));
    }
    up_ = false;
    context_.after(between(context_.random, Nanoseconds(1), context_.scenario.down_max),
                   [this] { up_ = true; });
    return std::nullopt;
  }
  FormingReply reply;
  reply.done = carry_out(request);
  reply.identity = identity();
  return reply;
}

ServerIdentity FormingServer::identity() const {
  ServerIdentity told = store_;
  if (context_.planted(Plant::vote_while_proposed) && told.proposed) {
    told.active = told.proposed->id;
  }
  return told;
}

bool FormingServer::carry_out(const FormingRequest& request) {
  const bool meant =
      request.incarnation == store_.incarnation || context_.planted(Plant::incarnation_ignored);
  switch (request.kind) {
    case FormingRequest::Kind::greet:
      return true;
    case FormingRequest::Kind::propose:
      return meant && propose(request.group);
    case FormingRequest::Kind::activate:
      return meant && activate(request.group);
    case FormingRequest::Kind::vote:
      return meant && vote(request.group);
  }
  return false;
}

bool FormingServer::propose(const Group& group) {
  if (!store_.proposed || context_.planted(Plant::proposal_replaced)) {
    store_.proposed = group;
    context_.judge.on_proposal(index_, group, context_.now());
  }
  return true;  // the answer tells what stands
}

bool FormingServer::activate(const Group& group) {
  if (store_.proposed != group) {
    return false;
  }
  if (!store_.active) {
    store_.active = group.id;
    context_.judge.on_active(index_, group, context_.now());
  }
  return true;
}

bool FormingServer::vote(const Group& group) {
  if (identity().active != group.id) {
    return false;
  }
  context_.counts.add(Seen::forming_votes);
  context_.judge.on_vote(index_, group.id, context_.now());
  return true;
}

}  // namespace dexlock::sim
