#include "protocol/record/ticket.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/escape.hpp"
#include "base/fields.hpp"
#include "protocol/record/part_reader.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock {

bool senior(const Ticket& a, const Ticket& b) {
  return std::tie(a.number, a.claim.client) < std::tie(b.number, b.claim.client);
}

std::vector<Ticket> merge_tickets(std::vector<Ticket> copies) {
  std::ranges::sort(copies, [](const Ticket& a, const Ticket& b) {
    return std::tie(a.claim.client, b.refresh) < std::tie(b.claim.client, a.refresh);
  });
  const auto repeated =
      std::ranges::unique(copies, {}, [](const Ticket& t) { return t.claim.client; });
  copies.erase(repeated.begin(), repeated.end());
  std::ranges::sort(copies, senior);
  return copies;
}

std::vector<Ticket> heirs(const Record& record, const std::vector<Ticket>& merged) {
  std::vector<Ticket> chosen;
  Record after = record;
  for (const Ticket& ticket : merged) {
    if (after.find(ticket.claim.client) != nullptr) {
      continue;
    }
    if (!compatible(after, ticket.claim) || after.holders.size() == kHoldersMax) {
      break;
    }
    after.capacity = ticket.claim.capacity;
    after.holders.push_back(Holder{
        .client = ticket.claim.client, .mode = ticket.claim.mode, .weight = ticket.claim.weight});
    chosen.push_back(ticket);
  }
  return chosen;
}

std::string ticket_text(const Ticket& ticket) {
  std::string out;
  append_ticket(out, ticket);
  return out;
}

void append_ticket(std::string& out, const Ticket& ticket) {
  const Terms& terms = ticket.terms;
  append(out, ticket.number, ':', ticket.claim.client.text, ':', kModeWords[ticket.claim.mode], ':',
         ticket.claim.weight, ':', ticket.claim.capacity, ':', ticket.refresh, ':',
         ticket.ttl.count(), ':', terms.lease.count(), ':', terms.stop.count(), ':',
         terms.claim.count(), ':', terms.drift_ppm, ':', ticket.proposer.high, '.',
         ticket.proposer.low, ':', Escaped{ticket.who});
}

std::optional<Ticket> parse_ticket(std::string_view text) {
  PartReader parts(text, ':');
  Ticket ticket{.number = parts.small(),
                .claim = {{parts.id()}, parts.next(kModeWords), parts.small(), parts.small()}};
  ticket.refresh = parts.small();
  ticket.ttl = parts.ms();
  ticket.terms = parts.terms();
  PartReader proposer(parts.text(), '.');
  ticket.proposer = {proposer.small(), proposer.small()};
  ticket.who = parts.free_text(kWhoBytesMax);
  return parts.is_done() && proposer.is_done() ? std::optional(std::move(ticket)) : std::nullopt;
}

}  // namespace dexlock
