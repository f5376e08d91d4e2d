// What one client wants of one lock, and how it goes about it.
//
// Threads: plain values.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "protocol/lease/timing.hpp"
#include "protocol/record/ids.hpp"
#include "protocol/record/terms.hpp"

namespace dexlock {

struct SessionSetup {
  std::size_t servers = 1;
  Epoch epoch{1};
  std::string group;  // its id, kept with what is saved
  ProposerId proposer;
  Claim claim;  // who asks, and for what
  Terms terms;  // what is asked for; a grant already held keeps its own
  std::string who;
  std::size_t holders_max = kHoldersMax;
  std::uint32_t drift_ppm = kDriftPpm;
  std::uint64_t seed = 0;  // for back-off and operation ids
  // A promise for the next ballot saves a round trip, and with it the question who waits. Without:
  // strictly first come, first served, as far as this session decides who is next.
  bool sticky_promises = true;
  bool fast_ballots = true;  // a lock that seems to be free is asked for in one round trip first
  // Waits in line with a ticket, and hands over to who is next. Requires servers whose every answer
  // is durable: an inherited lock counts as held once a majority shows it.
  bool queues = false;
  // Without `queues`, the client still posts a ticket while it waits, and leaves a free lock to
  // earlier waiters. It neither makes nor uses a handover.
  bool takes_turns = false;
  // Makes sure that a holder which did not give the lock up works no more before it works itself,
  // and then says so: mark_fenced().
  bool fences = false;
  // The key of a job that is done once: whoever finds it done does not want the lock any more.
  std::string job;
  std::string reservation_key;
  // Where it queues: waits only while fewer are before it.
  std::optional<std::size_t> waiting_max;
  // Holding the lock, tells of pleas that were made after it had asked for it.
  bool listens = false;
  // Waits no longer once somebody asks to replace whoever has the lock: that one is newer.
  bool replaceable = false;
  // If this is false, saved() leaves out the promise for the next ballot. No other process can then
  // use that promise, so the release may use it for any value.
  bool saves_promise = true;
  // The highest token that this host knows to have been granted. Where the servers know of none so
  // high, they were set back to an earlier state, and nothing is taken from them.
  FencingToken known_token;
  // Of one that tries once, how soon it tries again; 0: not, or nobody knows. If that is soon
  // enough, it has a place in line as well.
  Nanoseconds step{};
  Nanoseconds poll_max = std::chrono::milliseconds(500);  // a waiter looks at least this often
  // An idle waiter pauses this long despite poll_max, unless its ticket or an eviction is due.
  Nanoseconds poll_min{};
  Nanoseconds attempt_limit = std::chrono::seconds(5);  // then an attempt is given up and made anew
  std::string command{};                                // See is_other_command().
};

}  // namespace dexlock
