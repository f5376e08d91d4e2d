// Describes a lock's record to people and programs: who holds the lock and how, why it is closed,
// who wants it, and which jobs are done. Each text is one line.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "dexlock/job.hpp"
#include "dexlock/maintenance.hpp"
#include "dexlock/outcome.hpp"
#include "dexlock/reservation.hpp"
#include "dexlock/sharing.hpp"
#include "protocol/record/record.hpp"
#include "protocol/session/session.hpp"

namespace dexlock {

[[nodiscard]] Claim claim_of(ClientId client, const Sharing& sharing);
[[nodiscard]] Sharing sharing_of(const Claim& claim);
// How `token` is held according to `record`, which lists it.
[[nodiscard]] Sharing sharing_of(const Record& record, FencingToken token);
// Leaves out the stand-in that is listed beside the known holders after a database failover. Those
// holders may still be working, and the wait is reported for the whole store.
[[nodiscard]] std::vector<Holder> reported_holders(const Record& record);
[[nodiscard]] std::string sharing_text(const Sharing& sharing);

// "held by WHO, token N", with what keeps somebody who asks for it so from joining them; or why
// nobody is granted it.
[[nodiscard]] std::string held_text(const Record& record,
                                    const std::optional<Sharing>& asked = std::nullopt);

// Says why a lock is not granted although nobody may be holding it.
[[nodiscard]] std::string closed_text(const Closed& closed);
// Somebody may open it again, or make room. Else no later try does better.
[[nodiscard]] bool may_open(const Closed& closed);

// "on hold: NOTE"
[[nodiscard]] std::string gate_text(const Gate& gate);

[[nodiscard]] LockReservation reservation_of(const std::string& name, const Reservation& stored);
// Returns those that have not expired.
[[nodiscard]] std::vector<LockReservation> reservations_of(const std::string& name,
                                                           const Record& record, WallTime now);

[[nodiscard]] std::optional<LastJob> last_job_of(const Record& record);

[[nodiscard]] Wanted wanted_of(const Plea& plea, bool newer);
[[nodiscard]] JobDone job_of(const DoneJob& done);

// In one line: who did it, and when.
[[nodiscard]] std::string done_text(const DoneJob& done);

// In one line, who wants the lock of the holder with `token`, and why; empty: nobody has asked it.
[[nodiscard]] std::string wanted_text(const Record& record, FencingToken token);

[[nodiscard]] std::vector<LockHolder> shown_holders(const Record& record);

// With how long each has been seen without a sign of life.
[[nodiscard]] std::vector<LockHolder> shown_holders(const Session& session, Instant now);
// Returns the time since the latest change that any server has shown.
[[nodiscard]] std::optional<std::chrono::milliseconds> unchanged_for(const Observer& observer,
                                                                     Instant now);

// The newest record that `session` has been shown; what a majority has may be newer.
[[nodiscard]] Record newest_record(const Session& session);

}  // namespace dexlock
