#include "protocol/record/longer_terms.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

namespace dexlock {
namespace {

// Random operation IDs never contain the letter "x".
constexpr std::string_view kLengtheningMark = "extend";

}  // namespace

bool is_as_long(const Terms& terms, const Terms& asked) {
  return terms.lease >= asked.lease && terms.stop >= asked.stop;
}

Terms longer_terms(Terms terms, const Terms& asked) {
  terms.lease = std::max(terms.lease, asked.lease);
  terms.stop = std::max(terms.stop, asked.stop);
  return terms;
}

OpId lengthening_op(const OpId& random) {
  return OpId{std::string(kLengtheningMark) + std::string(random.text)};
}

Change lengthen(const Record& base, const ClientId& client, FencingToken token, const Terms& asked,
                const OpId& op) {
  if (Change confirmed = confirm(base, client, token); !confirmed.next) {
    return confirmed;
  }
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  Record next = base;
  Holder& holder = *std::ranges::find(next.holders, token, &Holder::token);
  holder.terms = longer_terms(holder.terms, asked);
  holder.op = next.op = op;
  // With a ticket and no heartbeat, observers would wait only for the short lease of a handover.
  holder.ticket.reset();
  return Change::write_if_room(std::move(next));
}

bool continues_grant(const Holder& earlier, const Holder& later) {
  return earlier.token == later.token &&
         (earlier.op == later.op ||
          (earlier.client == later.client && is_as_long(later.terms, earlier.terms) &&
           std::string(later.op.text).starts_with(kLengtheningMark)));
}

// A server may have accepted longer terms that were never chosen, and then go back to the old ones.
bool lists_hold(const Record& record, const Holder& holder) {
  const Holder* listed = record.find(holder.token);
  return listed != nullptr &&
         (continues_grant(holder, *listed) || continues_grant(*listed, holder));
}

}  // namespace dexlock
