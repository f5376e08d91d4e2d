#include "client/admin/record_alignment.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <variant>

#include "protocol/paxos/choose.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/record.hpp"
#include "protocol/record/ticket_lists.hpp"

namespace dexlock {
namespace {

struct AlignmentRound {
  UnusedLock* lock = nullptr;
  std::optional<Request> request;  // This is empty once the round has been given up.
  std::vector<State> states = {};  // These come from the members that granted the request.
};

// Sends each request to all members, and keeps the replies with this verdict.
void send_rounds(BlockingQueries& queries, std::vector<AlignmentRound>& rounds, Verdict verdict) {
  std::erase_if(rounds, [](const AlignmentRound& round) { return !round.request; });
  for (AlignmentRound& round : rounds) {
    round.states.clear();
    for (const std::size_t server : queries.voters()) {
      queries.request(server, round.lock->name, *round.request,
                      [&round, verdict](const Reply& reply) {
                        const auto* answer = std::get_if<Answer>(&reply);
                        if (answer != nullptr && answer->verdict == verdict) {
                          round.states.push_back(answer->state);
                        }
                      });
    }
  }
  queries.settle();
}

std::optional<Request> prepare_after(const AlignmentRound& round, std::size_t members,
                                     const ProposerId& proposer) {
  if (round.states.size() < members ||
      std::ranges::max(round.states, {}, &State::accepted).accepted > round.lock->accepted) {
    return std::nullopt;
  }
  const Ballot promised = std::ranges::max(round.states, {}, &State::promised).promised;
  if (promised.round >= kFloorMax.round) {
    return std::nullopt;
  }
  return Prepare{.ballot = {promised.epoch, promised.round + 1, proposer, 0}};
}

std::optional<Request> accept_after(const AlignmentRound& round, std::size_t members) {
  if (round.states.size() < majority(members)) {
    return std::nullopt;
  }
  Record value = choose(round.states, members);
  if (!is_disposable(value) || value.count > kFloorMax.count) {
    return std::nullopt;
  }
  if (value.op.text.empty()) {
    value.op = OpId{"prune"};
  }
  return Accept{std::get<Prepare>(*round.request).ballot, std::move(value), std::nullopt, true};
}

}  // namespace

UnusedLock describe_unused(std::string name, const std::vector<State>& states,
                           std::size_t members) {
  UnusedLock lock{.name = std::move(name),
                  .accepted = std::ranges::max(states, {}, &State::accepted).accepted,
                  .floor = {},
                  .is_aligned = states.size() == members};
  for (const State& state : states) {
    lock.floor = highest_of(lock.floor, floor_for(state));
    // No client has proposed a value at ballot zero, so the members' values may differ there.
    lock.is_aligned = lock.is_aligned && state.accepted == lock.accepted &&
                      state.accepted.round > 0 && state.value == states.front().value;
  }
  return lock;
}

std::optional<std::vector<StaleTicket>> only_stale_tickets(const std::vector<ShownState>& shown,
                                                           std::size_t members) {
  // A member that is missing from `shown` proves nothing, because its read may have failed.
  TicketLists lists(members);
  for (const ShownState& one : shown) {
    lists.add(one.state.tickets, one.state.queue.has_value());
  }
  std::vector<StaleTicket> stale;
  for (const ShownState& one : shown) {
    for (const Ticket& ticket : one.state.tickets) {
      if (lists.standing_of(ticket) != Standing::incomplete) {
        return std::nullopt;
      }
      stale.push_back({one.server, ticket});
    }
  }
  return stale;
}

void remove_stale_tickets(BlockingQueries& queries, std::span<const UnusedLock> locks) {
  for (const UnusedLock& lock : locks) {
    for (const auto& [server, ticket] : lock.stale_tickets) {
      queries.request(server, lock.name, Post{.ticket = ticket, .remove = true},
                      [](const Reply&) {});
    }
  }
  queries.settle();
}

void align_records(BlockingQueries& queries, std::span<UnusedLock> locks) {
  std::vector<AlignmentRound> rounds;
  for (UnusedLock& lock : locks) {
    if (!lock.is_aligned) {
      rounds.push_back({.lock = &lock, .request = Read{}});
    }
  }
  if (rounds.empty()) {
    return;
  }
  const std::size_t members = queries.size();
  const ProposerId proposer = queries.runtime().new_proposer_id();
  send_rounds(queries, rounds, Verdict::state);
  for (AlignmentRound& round : rounds) {
    round.request = prepare_after(round, members, proposer);
  }
  send_rounds(queries, rounds, Verdict::promise);
  for (AlignmentRound& round : rounds) {
    round.request = accept_after(round, members);
  }
  send_rounds(queries, rounds, Verdict::accepted);
  for (AlignmentRound& round : rounds) {
    if (round.states.size() == members) {
      *round.lock = describe_unused(round.lock->name, round.states, members);
    }
  }
}

}  // namespace dexlock
