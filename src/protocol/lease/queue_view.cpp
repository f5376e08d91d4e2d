#include "protocol/lease/queue_view.hpp"

#include <algorithm>

#include "base/invariant.hpp"
#include "protocol/record/ticket_lists.hpp"

namespace dexlock {
namespace {

Instant nth_latest(std::vector<Instant> instants, std::size_t n) {
  std::ranges::sort(instants, std::ranges::greater{}, &Instant::boot);
  return instants[n - 1];
}

}  // namespace

void QueueView::saw(std::size_t server, const std::vector<Ticket>& tickets, Instant now,
                    const std::optional<QueueSummary>& summary) {
  INVARIANT(server < lists_.size());
  note_rest(server, tickets, summary);
  looked_[server] = now;
  latest_.at(server) = ++received_;
  std::vector<Listed>& listed = lists_[server];
  const auto listed_of = [](const Ticket& one) { return Listed(one.claim.client, one.refresh); };
  if (std::ranges::equal(listed, tickets, {}, {}, listed_of)) {
    return;
  }
  listed.resize(tickets.size());
  std::ranges::transform(tickets, listed.begin(), listed_of);
  for (auto& [_, seen] : seen_) {
    seen.on.reset(server);
  }
  for (const Ticket& ticket : tickets) {
    highest_number_ = std::max(highest_number_, ticket.number);
    const auto [at, is_new] = seen_.try_emplace(ticket.claim.client);
    Seen& seen = at->second;
    seen.on.set(server);
    if (!is_new && ticket.refresh <= seen.ticket.refresh) {
      continue;
    }
    const auto recalled = recalled_.find(ticket.claim.client);
    const bool is_news = recalled == recalled_.end() || ticket.refresh > recalled->second.refresh;
    seen.ticket = ticket;
    seen.list = received_;
    seen.since = is_news ? now : recalled->second.since;
  }
  std::erase_if(seen_, [](const auto& seen) { return seen.second.on.none(); });
}

void QueueView::note_rest(std::size_t server, const std::vector<Ticket>& tickets,
                          const std::optional<QueueSummary>& summary) {
  if (!summary || tickets.empty()) {
    rests_.erase(server);
    return;
  }
  Rest& rest = rests_[server];
  rest.last_listed = tickets.back();
  rest.length = summary->length;
  rest.position = summary->position.value_or(rest.position);
  highest_number_ = std::max(highest_number_, summary->last_number);
}

void QueueView::forget_position() {
  for (auto& [_, rest] : rests_) {
    rest.position = UINT32_MAX;
  }
}

bool QueueView::lists_me(std::size_t server) const {
  return std::ranges::find(lists_[server], me_, &Listed::first) != lists_[server].end();
}

// Only the majority that has replied last counts, because any other server may have stopped.
bool QueueView::is_recent(std::size_t server) const {
  const auto newer = std::ranges::count_if(
      latest_, [received = latest_.at(server)](std::uint64_t other) { return other > received; });
  return static_cast<std::size_t>(newer) < majority(lists_.size());
}

// The servers may list different heads after a restart, so `listed` can exceed the size of a list.
std::size_t QueueView::all_ahead(std::size_t listed) const {
  std::size_t most = listed;
  for (const auto& [server, rest] : rests_) {
    const std::size_t ahead = std::min(rest.position, rest.length);
    const std::size_t size = lists_[server].size();
    if (is_recent(server) && !lists_me(server) && ahead > size) {
      most = std::max(most, ahead - size + std::min(listed, size));
    }
  }
  return most;
}

bool QueueView::lacks_position() const {
  return std::ranges::any_of(rests_, [this](const auto& one) {
    return one.second.position == UINT32_MAX && is_recent(one.first) && !lists_me(one.first);
  });
}

bool QueueView::is_behind_head() const {
  // A server with a longer list has timed tickets, which expire unless somebody stays awake.
  if (std::ranges::any_of(lists_, [](const auto& list) { return list.size() > kQueueHead; })) {
    return false;
  }
  std::size_t behind = 0;
  for (const auto& [server, rest] : rests_) {
    if (lists_me(server) && latest_.at(server) == received_) {
      return false;
    }
    behind += lists_me(server) ? 0U : 1U;
  }
  return behind >= majority(lists_.size());
}

std::vector<TicketSighting> QueueView::sightings() const {
  std::vector<TicketSighting> sightings;
  for (const auto& [client, seen] : seen_) {
    sightings.push_back({client, seen.ticket.refresh, seen.since});
  }
  const bool all_looked_at =
      std::ranges::none_of(looked_, [](const Instant& looked) { return looked == Instant{}; });
  for (const auto& [client, sighting] : recalled_) {
    if (!all_looked_at && !seen_.contains(client) && sightings.size() < kTicketsPerReplyMax) {
      sightings.push_back(sighting);  // on a server that has not answered, perhaps
    }
  }
  return sightings;
}

void QueueView::recall(const TicketSighting& sighting) {
  recalled_.insert_or_assign(sighting.client, sighting);
}

void QueueView::granted(const ClientId& client, std::uint32_t refresh) {
  constexpr std::size_t kClientsMax = 256;  // forgetting one costs a turn, never safety
  if (granted_.size() >= kClientsMax && !granted_.contains(client)) {
    std::erase_if(granted_, [&](const auto& one) { return !seen_.contains(one.first); });
    if (granted_.size() >= kClientsMax) {
      granted_.clear();
    }
  }
  std::uint32_t& known = granted_[client];
  known = std::max(known, refresh);
}

void QueueView::not_granted(const ClientId& client, std::uint32_t refresh) {
  if (const auto at = granted_.find(client); at != granted_.end() && at->second == refresh) {
    granted_.erase(at);
  }
}

bool QueueView::is_left_behind(const Seen& seen, const Instant& complete) const {
  const auto granted = granted_.find(seen.ticket.claim.client);
  if (granted != granted_.end() && seen.ticket.refresh <= granted->second) {
    return true;
  }
  return elapsed_for_observer(seen.since, complete) >= seen.ticket.ttl;
}

bool QueueView::is_incomplete(const Seen& seen) const {
  std::size_t denying = 0;
  for (std::size_t server = 0; server < lists_.size(); ++server) {
    const bool is_newer = latest_.at(server) > seen.list;
    const auto rest = rests_.find(server);
    const bool would_list = rest != rests_.end() ? senior(seen.ticket, rest->second.last_listed)
                                                 : has_room(lists_[server].size());
    denying += is_newer && !seen.on[server] && would_list ? 1U : 0U;
  }
  return standing(denying, denying, lists_.size()) == Standing::incomplete;
}

std::vector<Ticket> QueueView::others(bool left_behind) const {
  std::vector<Ticket> tickets;
  if (seen_.empty()) {
    return tickets;
  }
  // A majority has been looked at since then.
  const Instant complete = nth_latest(looked_, majority(looked_.size()));
  // A silent server never confirms a removal, which would then be repeated with every poll.
  const auto is_on_answering_server = [&](const Seen& seen) {
    for (std::size_t server = 0; server < looked_.size(); ++server) {
      if (seen.on[server] && elapsed_for_observer(looked_[server], complete) < seen.ticket.ttl) {
        return true;
      }
    }
    return false;
  };
  for (const auto& [client, seen] : seen_) {
    if (client != me_ && is_left_behind(seen, complete) == left_behind &&
        (left_behind ? is_on_answering_server(seen) : !is_incomplete(seen))) {
      tickets.push_back(seen.ticket);
    }
  }
  return tickets;
}

std::vector<Ticket> QueueView::waiting() const {
  std::vector<Ticket> tickets = others(false);
  std::ranges::sort(tickets, senior);
  return tickets;
}

std::vector<Ticket> QueueView::left_behind() const { return others(true); }

}  // namespace dexlock
