// Decides whether a cluster can still reach a quorum for a lock, and explains why it cannot. Every
// operation on a lock reports an outage in these words.
//
// Threads: the event loop's.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client/engine/cluster.hpp"
#include "protocol/session/session.hpp"

namespace dexlock {

// Returns true if no majority can be reached without connecting again. Failures before `since` do
// not count, because those servers may be back.
[[nodiscard]] bool is_quorum_hopeless(const Cluster& cluster, const std::string& name,
                                      SteadyTime since = {});

// Works like is_quorum_hopeless(), but a server that has merely timed out does not count as down.
[[nodiscard]] bool is_quorum_refused(const Cluster& cluster, const std::string& name,
                                     SteadyTime since);

// Returns true if an attempt that took `took` may have failed because of a single transient error.
[[nodiscard]] bool had_transient_error(const Cluster& cluster, const std::string& name,
                                       SteadyTime::duration took);

// Returns true if a majority may still answer, and has not reported an error for this lock.
[[nodiscard]] bool may_only_be_slow(const Cluster& cluster, const std::string& name);

// Returns true if too many servers are down or silent, or have failed to change this lock.
[[nodiscard]] bool has_outage(const Cluster& cluster, const std::string& name);

// Returns true if errors alone explain an outage, without the servers that are only silent.
[[nodiscard]] bool has_explained_outage(const Cluster& cluster, const std::string& name);

// Returns store_full if the store has reached a fixed limit for this lock, and store_damaged if the
// lock is damaged on too many servers. A full disk does not count, because space can become free.
[[nodiscard]] std::optional<Error> permanent_error(const Cluster& cluster, const std::string& name);

// Returns what each failing server last reported, with " | " before each. A server also counts as
// failing if it has left a request unanswered for `overdue`.
[[nodiscard]] std::string server_problem_lines(const Cluster& cluster, const std::string& name,
                                               std::chrono::nanoseconds overdue);

// Returns true if all servers respond and have never formed a group, so no lock has been used.
[[nodiscard]] bool has_never_formed(const Cluster& cluster, const std::string& name);

// Says why the cluster has no group yet.
[[nodiscard]] std::string explain_no_group(const Cluster& cluster);

// Names each server that does not take part, and its problem. The code is no_quorum unless the user
// has to correct something. With a session, servers that have never answered it are named too.
[[nodiscard]] Error explain_no_quorum(const Cluster& cluster, const std::string& name,
                                      const Session* session = nullptr);

// Returns one line about each server, for verbose output.
[[nodiscard]] std::vector<std::string> describe_servers(const Cluster& cluster,
                                                        const std::string& name);

// Returns the cause and the remedy if a compare-and-swap store has lost the group that was in use.
// Otherwise the result is empty.
[[nodiscard]] std::string explain_replaced_store(const Cluster& cluster);

}  // namespace dexlock
