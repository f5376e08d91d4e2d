// The proposer: runs one change of one lock record on a majority of acceptors, in two round trips
// or, with a sticky promise, in one [CASPaxos 2.2; the sticky promise is the one-round-trip
// optimisation of 2.2.1]. A grant of a free lock is first tried on a fast ballot, in one round trip
// from a fast quorum [Lamport, Fast Paxos 2.2]; what becomes of that otherwise, the classic rounds
// find out.
//
// Invariants:  one ballot never carries two values: a ballot is burnt by the first accept that
//              left;
//              one reply per server and phase counts, and none of an older attempt;
//              after a fast ballot without success nothing is taken for granted: the classic
//              ballot counts the votes;
//              a sticky promise is kept only if a majority's answers to that very accept carried
//              it, is used for one value at most, and never for an eviction;
//              one that goes to the heir of a hand-over is never kept by who handed over.
// Threads:     none; the owner serialises calls.
// Never does:  I/O, clock reads, waiting: who gives up on an attempt calls abandon().
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "base/instant.hpp"
#include "protocol/paxos/message.hpp"
#include "protocol/record/change.hpp"

namespace dexlock {

// A promise for `ballot` that came with the acceptance of `base`: phase 1 is done already.
struct Sticky {
  Ballot ballot;
  Value base;
  friend bool operator==(const Sticky&, const Sticky&) = default;
};

// From the record read to the one to write, with the queue that a majority's promises show, merged
// and senior first, without tickets that stand on no majority; nobody is in it where a sticky
// promise has saved asking. May be called several times.
using ChangeFunction = std::function<Change(const Record& base, const std::vector<Ticket>& queue)>;

struct Operation {
  Intent intent = Intent::plain;
  Claim claim;
  FencingToken victim;
  std::uint32_t beat = 0;
  std::vector<BootId> boots;
  ChangeFunction change;
  bool want_sticky = true;   // ask for a promise for the next ballot along with the acceptance
  bool open = false;         // a FREE value is to be open to fast ballots
  bool insists = false;      // on a grant, in spite of holders that may never have been chosen
  bool joins_queue = false;  // A fast ballot that meets a long queue is not followed by a prepare.
  OpId op;                   // of several fast votes that might be built on, its own is
  std::optional<Fast> fast;  // tried first, unless a sticky promise does as well
  Ballot shown{};            // of the newest value that whoever asks has seen on any server
  OwnGrant own{};
};

struct Chosen {
  Ballot ballot;
  Value value;
  Instant sent;  // read before the first accept of this value left
  std::optional<Sticky> sticky;
};
struct DeclinedBy {  // the change function did not want to change `base`
  Declined declined{};
  Record base;
};
struct Refused {          // no majority of promises; nothing was proposed
  bool answered = false;  // a majority of servers did answer
  bool held = false;      // some server would not disturb the holders it has recorded
};
struct Unknown {};  // a value left and may or may not be chosen, now or later
struct Alarm {      // two values at one ballot: a proposer identity is in use twice
  Ballot ballot;
};

using Outcome = std::variant<Chosen, DeclinedBy, Refused, Unknown, Alarm>;

struct ProposerOutput {
  std::vector<Send> sends;
  std::optional<Outcome> done;
};

class Proposer {
 public:
  Proposer(std::size_t servers, Epoch epoch, ProposerId me);

  // Gives up what is under way, and works with other servers from now on. Replies of the former
  // ones are strays.
  void follow(std::size_t servers, Epoch epoch);

  // Learns of ballots in use; call it for every state received.
  void saw(const State& state);
  // A handover names the latest boot ID of each server (protocol/record/handover_boots.hpp).
  void saw_boot(std::size_t server, const BootId& boot) {
    boots_.resize(servers_);
    boots_[server] = boot;
  }

  // Requires: idle. `sticky`: used up by this call, whatever comes of it.
  [[nodiscard]] ProposerOutput start(Operation operation, std::optional<Sticky> sticky,
                                     Instant now);

  // Strays and repeats are legal input.
  [[nodiscard]] ProposerOutput on_reply(std::size_t server, AttemptId attempt, const Reply& reply,
                                        Instant now);

  // A majority has answered, but the outcome is up to the other servers, which may hang. Whoever
  // has waited for them so long calls settle(), which goes on without them:
  //  - from a fast ballot to a classic one;
  //  - where rivals have split the majority, by giving up the attempt;
  //  - where they could deny a ticket or a value that is in the way, by preparing again, which
  //    finds what was under way; after 0.3 s of that by believing the majority.
  enum class Wait { none, brief, as_long_again };
  [[nodiscard]] Wait wait() const;
  [[nodiscard]] ProposerOutput settle(Instant now);
  // The first of these cases alone.
  [[nodiscard]] bool waits_for_fast_quorum() const;
  [[nodiscard]] ProposerOutput settle_fast();

  // Gives up on the attempt under way: Unknown if a value has left, else Refused.
  [[nodiscard]] ProposerOutput abandon();

  [[nodiscard]] bool idle() const { return phase_ == Phase::idle; }
  // A proposer uses each round once, so start() sends a prepare if this returns false.
  [[nodiscard]] bool can_use(const Sticky& sticky) const {
    return sticky.ballot.round > round_used_;
  }
  [[nodiscard]] AttemptId last_attempt() const { return attempt_; }

  // The highest round seen anywhere; a later process begins above it.
  [[nodiscard]] std::uint64_t round_seen() const { return round_seen_; }
  void start_above(std::uint64_t round);
  // Only a rival's higher round counts, so that retries during an outage use up no extra rounds.
  void skip_rounds_if_overtaken(std::uint32_t count);

 private:
  enum class Phase { idle, fast, preparing, accepting };

  ProposerOutput prepare();
  ProposerOutput propose(const Record& base, const std::vector<Ticket>& queue, Instant now);
  ProposerOutput on_fast_phase();
  ProposerOutput on_promise_phase(Instant now);
  ProposerOutput on_promises(const std::vector<State>& promises, Instant now);
  ProposerOutput on_accept_phase(std::size_t server, const Reply& reply);
  ProposerOutput finish(Outcome outcome);
  void send_all(ProposerOutput& output, Request request);
  [[nodiscard]] Refused refused() const;
  [[nodiscard]] bool prepare_is_hopeless() const;
  [[nodiscard]] std::size_t answers() const;
  [[nodiscard]] Ballot newest_accepted() const;

  std::size_t servers_;
  Epoch epoch_;
  ProposerId me_;
  std::uint64_t round_seen_ = 0;
  std::uint64_t round_used_ = 0;
  AttemptId attempt_ = 0;
  std::vector<BootId> boots_;  // The ID of a server that has not replied is empty.

  Phase phase_ = Phase::idle;
  Operation operation_;
  Ballot ballot_;
  std::optional<Ballot> next_;
  bool in_doubt_ = false;                    // in this phase
  std::optional<Nanoseconds> doubts_until_;  // on the boot clock; nothing: it is over
  Value proposed_;
  Instant sent_;
  std::vector<std::optional<Reply>> replies_;  // of this phase, one per server
};

}  // namespace dexlock
