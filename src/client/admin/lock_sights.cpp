#include "client/admin/lock_sights.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "client/host/who_text.hpp"
#include "client/ops/record_description.hpp"
#include "os/of_this_process.hpp"
#include "protocol/lease/beat_number.hpp"
#include "protocol/record/annotations.hpp"
#include "protocol/record/record_text.hpp"
#include "protocol/record/stand_in.hpp"
#include "protocol/record/ticket_lists.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

struct ShortHostName {
  const std::string text = system_host_name();
};

// Nothing if the number is none of this machine's clock.
std::optional<milliseconds> age_of(std::uint32_t beat, const Instant& now) {
  const auto age = std::chrono::duration_cast<milliseconds>(now.boot - beat * kBeatUnit);
  return age.count() >= 0 ? std::optional(age) : std::nullopt;
}

const State& newest_of(const std::vector<ShownState>& shown) {
  const auto rank = [](const ShownState& one) {
    // An interrupted repair can leave an open and a frozen copy, and a client may find either.
    const bool is_closed_copy =
        one.state.copied && record_of(one.state).gate.state != GateState::open;
    return std::tuple(!one.state.copied, one.state.accepted, is_closed_copy);
  };
  return std::ranges::max_element(shown, std::less(), rank)->state;
}

// A holder that a failover has suspended may still be working, so it is shown like any other.
HolderStatus holder_sight(const Record& record, const Holder& holder,
                          const std::vector<ShownState>& shown, const Instant& now) {
  HolderStatus sight{.token = holder.token.value,
                     .who = who_or_id(holder.who, holder.client),
                     .sharing = sharing_of(record, holder.token),
                     .timeout = holder.terms.lease,
                     .stop_timeout = holder.terms.stop,
                     .is_stand_in = is_stand_in(holder) && record.holders.size() == 1};
  const auto who = parse_who(holder.who);
  bool here = who && who->host == of_this_process<ShortHostName>().text;
  for (const ShownState& one : shown) {
    here = here || one.same_machine;
    if (const auto beat = one.state.beats.find(holder.token); beat != one.state.beats.end()) {
      sight.heartbeat = std::max(sight.heartbeat.value_or(0), beat->second);
    }
  }
  if (here && sight.heartbeat) {
    sight.heartbeat_age = age_of(*sight.heartbeat, now);
  }
  return sight;
}

}  // namespace

std::string HolderStatus::lapse() const {
  if (!lapsed) {
    return "";
  }
  const auto silent =
      std::max(heartbeat_age.value_or(milliseconds(0)), unchanged.value_or(milliseconds(0)));
  return fmt::format("no sign of life for {} s, may be taken over",
                     silent / std::chrono::seconds(1));
}

Record newest_shown_record(const std::vector<ShownState>& shown) {
  return shown.empty() ? Record() : record_of(newest_of(shown));
}

LockStatus lock_sight(const std::string& name, const std::vector<ShownState>& shown,
                      std::size_t servers, const Instant& now, WallTime wall_now) {
  LockStatus sight{.name = name};
  if (shown.empty()) {
    return sight;
  }
  const State& newest = newest_of(shown);
  const Record record = record_of(newest);
  sight.last_token = latest_token(record, Epoch{newest.promised.epoch}).value;
  sight.closed = record.gate.state == GateState::open ? "" : gate_text(record.gate);
  for (const Holder& holder : reported_holders(record)) {
    sight.holders.push_back(holder_sight(record, holder, shown, now));
  }
  std::vector<Ticket> tickets;
  TicketLists lists(servers);
  std::size_t longest = 0;
  for (const ShownState& one : shown) {
    const State& state = one.state;
    lists.add(state.tickets);
    longest = std::max<std::size_t>(longest, state.queue ? state.queue->length : 0);
    tickets.insert(tickets.end(), state.tickets.begin(), state.tickets.end());
    sight.shown_by += state.accepted == newest.accepted && state.value == newest.value ? 1U : 0U;
  }
  tickets = merge_tickets(std::move(tickets));
  sight.unlisted_waiters = longest - std::min(longest, tickets.size());
  for (const Ticket& ticket : tickets) {
    const bool has_it = record.find(ticket.claim.client) != nullptr;
    if (!has_it && lists.standing_of(ticket) != Standing::incomplete) {
      sight.waiters.push_back({.number = ticket.number,
                               .who = who_or_id(ticket.who, ticket.claim.client),
                               .sharing = sharing_of(ticket.claim)});
    }
  }
  // The end of a stand-in for unknown holders is not the end of a run.
  if (const auto last = latest_departure(record); last && !last->who.starts_with(kUnknownHolder)) {
    sight.last = LastHolderStatus{.token = last->token.value,
                                  .who = who_or_id(last->who, last->client),
                                  .how = std::string(kEndWords[last->how])};
  }
  // The value of a lock that has moved may have changed on its new servers.
  if (record.data_token.value != 0 && record.gate.state != GateState::moved) {
    sight.value = record.data;
    sight.value_token = record.data_token.value;
  }
  sight.reservations = reservations_of(name, record, wall_now);
  sight.last_run = last_job_of(record);
  return sight;
}

}  // namespace dexlock
