// What a client asks one lock server about one lock, and what the server answers.
//
// Threads: plain values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "protocol/paxos/ballot.hpp"
#include "protocol/paxos/beats.hpp"
#include "protocol/paxos/value.hpp"
#include "protocol/record/ids.hpp"
#include "protocol/record/terms.hpp"
#include "protocol/record/ticket.hpp"

namespace dexlock {

enum class Intent {
  plain,    // any change that needs nothing of the volatile state
  acquire,  // refused while incompatible holders are recorded: a held lock is never disturbed
  evict,    // refused unless the victim shows no sign of life beyond the basis; sets the fence
  force,    // an operator's eviction: as evict, without the proof
};

// The grant that the sender holds or is releasing, if any. It is not sent. A compare-and-swap store
// uses it to recognize a holder after a failover.
struct OwnGrant {
  GrantId grant;
  ClientId client;
};

// Phase 1 [CASPaxos 2.2, step 1].
struct Prepare {
  Ballot ballot;
  Intent intent = Intent::plain;
  Claim claim;                 // who asks, for Intent::acquire
  FencingToken victim;         // for Intent::evict and force
  std::uint32_t beat = 0;      // for Intent::evict: the highest heartbeat observed
  std::vector<BootId> boots;   // for Intent::evict: the volatile tables observed
  bool lists_tickets = false;  // See State::lists_tickets.
  OwnGrant own = {};
};

// Phase 2, with the sticky promise for the proposer's next ballot on top.
struct Accept {
  Ballot ballot;
  Value value;
  std::optional<Ballot> next;  // promise this in the same write
  bool open = false;           // the value is FREE and open to a fast ballot
  // In a group of one, this is the ballot of the record that Prepare returned. It is empty if the
  // request uses a sticky promise. It is not sent, and only SingleAcceptor reads it.
  std::optional<Ballot> basis = {};
  bool lists_tickets = false;  // See State::lists_tickets.
  friend bool operator==(const Accept&, const Accept&) = default;
};

// Grants a lock that is FREE and open in one round trip: a vote at the fast child of the ballot at
// which this server accepted that [Lamport, Fast Paxos; protocol: the fast ballot]. Each server
// computes the value, so whoever asks need not know what it builds on.
struct Fast {
  Ticket asker;  // who, and for what; its number: how many grants there were by the one it had last
  OpId op;
  bool others_wait = false;    // A server sets this for the waiters that it keeps in memory.
  bool lists_tickets = false;  // See State::lists_tickets.
  friend bool operator==(const Fast&, const Fast&) = default;
};

// A sign of life of one holder: volatile, never synced, outside consensus.
struct Heartbeat {
  FencingToken token;
  std::uint32_t beat = 0;
  Ballot granted;  // the newest ballot at which the sender knows itself chosen as a holder
  OwnGrant own = {};
};

// A heartbeat of the only holder, who knows the record that `op` wrote and that nobody waits. Where
// that is so, and the verdict is `beating`, the server says no more than "noted".
struct BriefBeat {
  FencingToken token;
  std::uint32_t beat = 0;
  OpId op;
};

struct Read {
  bool durable = false;     // the answer is to count as a vote: it must not be undone by a crash
  bool long_queue = false;  // The answer lists as many tickets as possible, not just the head.
};

// Sets, refreshes or removes a ticket.
struct Post {
  Ticket ticket;
  bool remove = false;
  // The ticket lasts as long as the connection. Stores that cannot do that treat it like any other.
  bool connected = false;
};

using Request = std::variant<Prepare, Accept, Heartbeat, Read, Post, Fast>;

inline constexpr std::size_t kBootsMax = 32;

enum class Verdict {
  promise,     // to a prepare
  accepted,    // to an accept, or to a fast
  beating,     // to a heartbeat: recorded
  state,       // to a read or a post
  low,         // refused: the ballot is not above what is promised
  far,         // refused: the round is too far above what is promised
  held,        // refused: incompatible holders are recorded
  alive,       // refused: the victim has shown life, or this server cannot vouch that it has not
  fenced,      // refused heartbeat: an eviction is being decided
  behind,      // refused heartbeat: this server has not yet accepted the grant; send it first
  gone,        // refused heartbeat: a newer record does not list the token
  two_values,  // alarm: another value was accepted at this very ballot (two proposers with one id)
};

// Everything one server knows of one lock. Every answer carries it.
struct State {
  Ballot promised;
  Ballot fence;
  Ballot accepted;
  bool open = true;
  bool copied = false;  // loaded from an earlier epoch: not a vote
  // A plain-file store lists its tickets only for a request that sets the flag of this name, or
  // Read::long_queue. Other stores always list them, so neither flag of this name is sent.
  bool lists_tickets = true;
  Value value;
  Beats beats;
  BootId boot;
  std::vector<Ticket> tickets;
  std::optional<QueueSummary> queue;
};

struct Answer {
  Verdict verdict = Verdict::state;
  State state;
};

// The server as a whole could not do it. Nothing is known about the record from this.
enum class FaultKind {
  unreachable,  // no connection, or no answer in time: the outcome is unknown
  not_member,   // it serves another group, epoch or incarnation
  corrupt,      // its files contradict themselves
  full,         // cannot write
  busy,         // its store is being written by somebody else for too long
  refused,      // it does not understand the request
  denied,       // it does not permit the request
};

struct Fault {
  FaultKind kind = FaultKind::unreachable;
  std::string text;  // one line: server, what, remedy
  // The store has reached a fixed limit, so repeating the request cannot help. This is not sent.
  bool is_permanent = false;
};

using Reply = std::variant<Answer, Fault>;

[[nodiscard]] inline const Record& record_of(const State& state) { return *state.value; }

// Pairs replies with requests: replies of another attempt are strays.
using AttemptId = std::uint32_t;

struct Send {
  std::size_t server = 0;
  AttemptId attempt = 0;
  Request request;
};

}  // namespace dexlock
