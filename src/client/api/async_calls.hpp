// Asynchronous calls with more options than those of Client, such as limits that grow. `dex-lock
// run` and the agent use them, so that no thread exists only to wait.
//
// Threads: any. `done` is passed to `executor` once. A lease must exist until then, and must have
//          come from this library.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "client/api/default_client.hpp"
#include "client/ops/reserve_rules.hpp"
#include "client/ops/time_limit.hpp"
#include "dexlock/lease.hpp"
#include "dexlock/outcome.hpp"
#include "dexlock/reservation.hpp"
#include "dexlock/value.hpp"

namespace dexlock {

using ResultHandler = std::function<void(Result<void>)>;

// From now on, the default client neither posts nor honors tickets in a group with a plain SSH
// server. Failover has its own order, and a dead standby must not delay a takeover.
void ignore_turns_on_plain_servers();

void async_acquire_all(LeaseOptions options, const std::vector<std::string>& also,
                       Executor executor, Lease::Acquired done, std::stop_token stop);
void async_acquire_any(LeaseOptions options, const std::vector<std::string>& names,
                       Executor executor, Lease::Acquired done, std::stop_token stop);

void async_release_lease(std::unique_ptr<Lease> lease, TimeLimit limit, Executor executor,
                         ResultHandler done);
void async_set_value(Lease& lease, std::string text, TimeLimit limit, Executor executor,
                     ResultHandler done);
void async_fenced(Lease& lease, TimeLimit limit, Executor executor, ResultHandler done);
void async_answer_wanted(Lease& lease, std::string text, TimeLimit limit, Executor executor,
                         ResultHandler done);

void async_reserve(ReserveOptions options, Executor executor,
                   std::function<void(Result<LockReservation>)> done, std::stop_token stop,
                   ReserveRules rules = {}, const Client& client = default_client());
// A stopped wait also ends with outcome_unknown. This returns true only after an unconfirmed write.
[[nodiscard]] bool may_have_reserved(const Error& error);
// Without a key, this ends all reservations. It reports those that it has ended.
void async_unreserve(const std::string& name, const std::optional<std::string>& key,
                     Executor executor,
                     std::function<void(Result<std::vector<LockReservation>>)> done,
                     const Client& client = default_client());

// Unlike their blocking forms, these connect the process as Client::connect() does.
void async_read_value(const std::string& name, TimeLimit limit, Executor executor,
                      std::function<void(Result<std::optional<StoredValue>>)> done,
                      const Client& client = default_client());
void async_list_reservations(const std::string& name, TimeLimit limit, Executor executor,
                             std::function<void(Result<std::vector<LockReservation>>)> done,
                             const Client& client = default_client());
void async_last_job(const std::string& name, TimeLimit limit, Executor executor,
                    std::function<void(Result<std::optional<LastJob>>)> done,
                    const Client& client = default_client());
void async_inspect(const std::string& name, TimeLimit limit, Executor executor,
                   std::function<void(Result<LockInfo>)> done,
                   const Client& client = default_client());

// Works like Client::connect(), but contacts no server before the first request.
[[nodiscard]] Result<Client> connect_on_demand();

}  // namespace dexlock
