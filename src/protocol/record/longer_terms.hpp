// Raises the timeout and the stop timeout of a hold, which keeps its token. The proof is in
// docs/internals/protocol.md, under "Raising the timeouts of a hold".
//
// Invariants:  neither time of a token ever decreases;
//              an operation ID in a holder's entry only ever stands for one set of terms.
// Threads:     pure functions.
#pragma once

#include "protocol/record/change.hpp"

namespace dexlock {

// Returns true if neither the lease nor the stop timeout of `terms` is shorter than in `asked`.
[[nodiscard]] bool is_as_long(const Terms& terms, const Terms& asked);

// Returns `terms` with the longer of the two leases and the longer of the two stop timeouts.
[[nodiscard]] Terms longer_terms(Terms terms, const Terms& asked);

// Marks a random operation ID as that of lengthen().
[[nodiscard]] OpId lengthening_op(const OpId& random);

// Stores the longer terms under the operation ID `op`, so that no earlier observation of the holder
// can evict it. Each proposal needs an `op` of its own. A freeze or a reservation does not prevent
// this change, because neither ends a hold.
[[nodiscard]] Change lengthen(const Record& base, const ClientId& client, FencingToken token,
                              const Terms& asked, const OpId& op);

// Returns true if `later` is the grant `earlier`, or if lengthen() can have made it from that one.
[[nodiscard]] bool continues_grant(const Holder& earlier, const Holder& later);

// Returns true if `record` lists the hold of `holder`, with whichever terms.
[[nodiscard]] bool lists_hold(const Record& record, const Holder& holder);

}  // namespace dexlock
