// Decides whether a holder had already been removed when it released its lock.
//
// A release succeeds if the holder is no longer in the record, whoever removed it. The record shows
// who did only until the next holder leaves. After that, the servers' replies are the only
// evidence. Another client removed the holder if all servers refused every proposal that would have
// removed it. A server that has not replied may have accepted the proposal, and another client may
// have completed it, so a majority of refusals proves nothing.
//
// A server that has missed a break accepts the proposal. The client reads that server again after
// a refusal has shown a newer record without the holder. If the server has made no promise since,
// no client has built on its copy, so the newer record does not come from this release.
//
// The result is only reported to the holder. No grant depends on it.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/instant.hpp"
#include "protocol/paxos/message.hpp"
#include "protocol/paxos/proposer.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

class ReleaseEvidence {
 public:
  // The release of `token` begins while its lease is valid.
  explicit ReleaseEvidence(FencingToken token) : token_(token) {}

  // The next proposal has this name if it removes the holder.
  void expect(OpId removal) { removal_ = removal; }
  void on_proposed(AttemptId attempt, const Record& value, std::size_t servers);
  void on_reply(std::size_t server, AttemptId attempt, const Answer& answer);
  // Returns true if the servers should be read before the next prepare changes their promises.
  [[nodiscard]] bool needs_read() const;
  // Requires: needs_read().
  void on_read_sent(AttemptId attempt) { proposals_.back().read = attempt; }

  // `chosen` is the record that completed the release.
  [[nodiscard]] bool was_taken_away(const Record& chosen) const;
  // Returns how long to pause before completing the release again, if only the replies of slower
  // servers are missing to prove a removal. The pauses add up to about 0.3 seconds.
  [[nodiscard]] std::optional<Nanoseconds> next_pause(const Record& chosen);

 private:
  struct Proposal {
    // Returns how many servers have accepted the proposal, and have provably not passed it on.
    [[nodiscard]] std::size_t unused_votes() const;
    [[nodiscard]] bool had_no_effect() const;
    [[nodiscard]] bool awaits_replies() const;

    AttemptId attempt{};
    std::size_t servers = 0;
    std::set<std::size_t> refused_by{};
    // This is the newest record without the holder that a refusal has shown before the read.
    std::optional<Ballot> gone_at{};
    std::optional<AttemptId> read{};
    // These are the servers' promises when they accepted the proposal, and when they were read.
    std::map<std::size_t, Ballot> votes{};
    std::map<std::size_t, Ballot> reads{};
  };

  FencingToken token_;
  OpId removal_;
  unsigned pauses_ = 0;
  std::vector<Proposal> proposals_;
};

}  // namespace dexlock
