// Reports how slow and how busy the servers are. An operation needs only a majority, so each answer
// is about the fastest or the least busy majority, unless it says otherwise.
//
// Threads: the event loop's. This is a view, and must not outlive the list.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "client/engine/server_list.hpp"

namespace dexlock {

class GroupLoad {
 public:
  using Duration = std::chrono::nanoseconds;

  explicit GroupLoad(const ServerList& servers) : servers_(servers) {}

  [[nodiscard]] Duration reply_delay() const;
  // Returns the delay that a waiter allows for when it chooses its claim time.
  [[nodiscard]] Duration handover_delay() const;
  // Returns the time after which a request is overdue.
  [[nodiscard]] Duration request_limit() const;
  // Returns how much the delay of replies varies. A single erratic server does not raise it.
  [[nodiscard]] Duration reply_jitter() const;
  // Returns false if a server is down, or if a fast ballot needs a server that is too far away.
  [[nodiscard]] bool suits_fast_ballot() const;
  // Returns how many holders with this lease can all renew one lock in time, if that is limited.
  [[nodiscard]] std::optional<std::size_t> holders_that_can_renew(Duration lease) const;

  [[nodiscard]] bool may_still_answer() const;
  [[nodiscard]] bool has_room() const;  // This is about requests other than renewals.
  // Returns true if the backlog of requests other than renewals is smaller than their window.
  [[nodiscard]] bool has_short_backlog() const;
  [[nodiscard]] bool keeps_up_with_renewals() const;
  // Returns true if no request with an ID below `asked` is in flight or in the renewal backlog.
  [[nodiscard]] bool has_answered(std::uint64_t asked) const;
  // Returns true if any server that is not known to be down has a request to answer.
  [[nodiscard]] bool awaits_answers() const;

 private:
  [[nodiscard]] Duration of_fastest_majority(Duration (*measure)(const GroupServer&)) const;
  [[nodiscard]] bool holds_for_majority(const auto& condition) const;

  const ServerList& servers_;
};

}  // namespace dexlock
