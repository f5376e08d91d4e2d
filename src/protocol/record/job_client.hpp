// The ID of a client that requests a lock for a job ends with a hash of the job's key. A handover
// can then skip a waiter whose job is done. Tickets have no room for another field, and earlier
// versions treat the ID as opaque.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "protocol/record/record.hpp"
#include "protocol/record/ticket.hpp"

namespace dexlock {

// Appends eight characters to `client`, unless `key` is empty. Their form is part of the protocol.
[[nodiscard]] ClientId job_client(const ClientId& client, std::string_view key);

// Returns the hash of `key` as it appears in an ID.
[[nodiscard]] std::string job_tag(std::string_view key);
// Returns an empty string for a client without a job key.
[[nodiscard]] std::string job_tag_of(const ClientId& client);

[[nodiscard]] bool is_job_client(const ClientId& client);
[[nodiscard]] bool has_job_key(const ClientId& client, std::string_view key);

[[nodiscard]] bool has_done_job(const ClientId& client, const std::vector<DoneJob>& done);

// Returns `waiting` without the clients whose job is among `done`.
[[nodiscard]] std::vector<Ticket> without_done_jobs(std::vector<Ticket> waiting,
                                                    const std::vector<DoneJob>& done);

}  // namespace dexlock
