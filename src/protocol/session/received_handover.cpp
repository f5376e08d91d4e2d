#include "protocol/session/received_handover.hpp"

#include <algorithm>

#include "protocol/record/quorum.hpp"

namespace dexlock::phases {

std::optional<ReceivedHandover> received_handover(const Contender& contender, Instant now) {
  const SessionSetup& setup = contender.setup();
  const State* newest = contender.view().newest();
  // A copy from an earlier epoch may never have been chosen, and a fast vote is not a handover.
  if (newest == nullptr || newest->copied || newest->accepted.fast != 0) {
    return std::nullopt;
  }
  const Holder* mine = newest->value->find(contender.id());
  if (mine == nullptr || !mine->ticket || mine->token <= setup.known_token) {
    return std::nullopt;
  }
  const std::optional<Instant> sent = contender.place().sent(*mine->ticket);
  if (!sent) {
    return std::nullopt;
  }
  const LeaseDeadline deadline(*sent, mine->terms.claim);
  // A claim time that has grown is eight replies long, and the first renewal needs up to two.
  const bool has_grown = mine->terms.claim > setup.terms.claim;
  const Nanoseconds spare = Nanoseconds(mine->terms.claim) / (has_grown ? 4 : 10);

  const auto on_majority = [&](const auto& predicate) {
    const auto count = std::ranges::count_if(contender.view().states(), predicate);
    return static_cast<std::size_t>(count) >= majority(setup.servers);
  };
  const auto has_accepted = [&](const std::optional<State>& state) {
    return state && state->accepted == newest->accepted && !state->copied;
  };
  if (deadline.remaining(now) <= spare || !on_majority(has_accepted)) {
    return std::nullopt;
  }
  const Ballot next{newest->accepted.epoch, newest->accepted.round + 1, setup.proposer, 0};
  const auto has_promised = [&](const std::optional<State>& state) {
    return has_accepted(state) && state->promised == next;
  };
  const bool keeps_promise = setup.sticky_promises && on_majority(has_promised);
  return ReceivedHandover{
      .token = mine->token,
      .ballot = newest->accepted,
      .record = newest->value,
      .deadline = deadline,
      .lease = mine->terms.lease,
      .promise = keeps_promise ? std::optional(Sticky{next, newest->value}) : std::nullopt};
}

}  // namespace dexlock::phases
