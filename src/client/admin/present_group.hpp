// Finds the group whose locks `reconfigure` is to move, and a working address for each member.
// Members are recognized by the IDs of their stores, so a server may have moved or may have another
// name on this host.
//
// Threads: one.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/admin/blocking_queries.hpp"
#include "client/config/client_context.hpp"
#include "dexlock/error.hpp"
#include "protocol/paxos/group.hpp"

namespace dexlock {

inline constexpr QueryLimits kPlanningLimits{.answer = std::chrono::milliseconds(10'000),
                                             .connect = std::chrono::milliseconds(10'000)};

struct PresentGroup {
  // This is connected to one address for each member of the newest epoch that has begun.
  std::unique_ptr<BlockingQueries> servers;
  std::optional<Group> unfinished;  // This is a later epoch that a server has entered.
  std::string note;                 // If no list named the group, this says how it was chosen.
};

// Returns the newest epoch that the servers of the new list know. Fails if they belong to
// different groups.
[[nodiscard]] Result<std::optional<Group>> group_of_new_list(const BlockingQueries& target);

// Fails if a store is listed twice, is reserved for a group other than `group`, or would join at an
// address that differs between users.
[[nodiscard]] Result<void> check_stores_can_join(const BlockingQueries& target, const Group& group);

// `target` is connected to every server of the new list, and `from` is the operator's --from.
// See prepare_reconfiguration() for `usual_list`.
[[nodiscard]] Result<PresentGroup> find_present_group(const ClientContext& context,
                                                      const BlockingQueries& target,
                                                      const std::optional<std::string>& from,
                                                      const std::vector<std::string>& usual_list);

// Returns a note if this host has also used a group other than `group`. A client may have used the
// new list before the locks were moved, but the groups may just as well be meant to be separate.
[[nodiscard]] std::optional<std::string> second_group_note(const ClientContext& context,
                                                           const Group& group);

// Returns the address in `servers` of each member of `group`, in the order of its members.
[[nodiscard]] std::vector<std::string> member_addresses(const BlockingQueries& servers,
                                                        const Group& group);

// Returns the servers that have voted in the latest epoch that any reports, each store once.
[[nodiscard]] std::vector<std::size_t> latest_voters(const ServerQueries& queries,
                                                     const Group& group);

// Fails if a server of the new list has survived the loss of a majority, but is not connected in
// `present`. A recovery that was planned without it could never be completed.
[[nodiscard]] Result<void> check_no_survivor_is_missed(const ServerQueries& present,
                                                       const ServerQueries& target,
                                                       const Group& group);

}  // namespace dexlock
