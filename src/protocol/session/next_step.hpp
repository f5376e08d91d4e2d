// A phase never starts a proposal or replaces itself. After each input, it returns one of these
// values, and Session::carry_out() acts on it.
//
// Threads: plain values.
#pragma once

#include <variant>

#include "protocol/lease/lease_deadline.hpp"
#include "protocol/paxos/proposer.hpp"
#include "protocol/session/next_ballot.hpp"

namespace dexlock::phases {

// The phase waits for the next input.
struct Stay {};
// The phase continues with this proposal.
struct Propose {
  Operation operation;
  PromiseUse promise = PromiseUse::none;
};
// The phase is over, and the session becomes idle.
struct Finish {};
// The client has been granted the lock.
struct BeginHolding {
  LeaseDeadline deadline;
  Nanoseconds lease{};  // Each renewal extends the deadline to this length.
  bool by_handover = false;
};
// The client gives up whatever it holds or waits for.
struct BeginReleasing {};
// The proposal in progress is about to send a handover, which may be chosen.
struct CompleteHandover {
  OpId op;
};
// The lease has ended during a read, which continues.
struct KeepReading {};

using NextStep = std::variant<Stay, Propose, Finish, BeginHolding, BeginReleasing, CompleteHandover,
                              KeepReading>;

}  // namespace dexlock::phases
