// A Session returns a SessionOutput for each input. The output says what to save, what to send, and
// which of the following events have happened.
//
// Threads: plain values.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/instant.hpp"
#include "protocol/paxos/message.hpp"
#include "protocol/record/change.hpp"

namespace dexlock {

// This client holds the lock.
struct Granted {
  FencingToken token;
  bool by_handover = false;  // A successor has only the claim time until its first renewal.
};
// Other clients hold the lock. A single try ends with this, and a waiter reports it after each
// read.
struct Busy {
  Record record;
  std::optional<Nanoseconds> takeover;  // If the holder is dead, it can be evicted after this time.
};
// The lock cannot be granted or released, for example because it is frozen.
struct Closed {
  Declined declined{};
  Record record;
  bool waits = false;  // The cause may be temporary, so the session keeps waiting.
};
// A majority has acknowledged the heartbeat that was sent at `start`.
struct Renewed {
  Instant start;
};
// The lease has ended without a release.
struct Lost {
  std::string why;
  bool expired = false;  // No majority confirmed a renewal in time.
};
// The holder's write has been chosen.
struct Stored {};
// The holder's write was declined, because the record is full or has a newer format.
struct NotStored {};
// The release has been chosen, or there was nothing to release.
struct Released {
  bool done = false;        // The record says that this holder completed the job.
  bool taken_away = false;  // Another client had removed this holder before the release.
};
// An attempt has not succeeded on a majority of the servers.
struct NoQuorum {
  bool answered = false;  // A majority replied, but other proposers kept interfering.
};
// One ballot has two values, which means that two clients use the same proposer ID.
struct AlarmRaised {
  Ballot ballot;
};
// A majority has replied to the read that view() began, or a probe has found the lock available.
struct LockRead {};
// A majority has accepted `record`, which satisfies the amendment.
struct Amended {
  Record record;
  bool sent = false;  // If this is false, the record needed no change.
  Ballot ballot{};    // The record was chosen at this ballot.
};
// The amendment does not apply to `record`.
struct NotAmended {
  Declined declined{};
  Record record;
};
// The handover has been chosen, and `record` lists the successors.
struct HandedOver {
  Record record;
};
// No handover was proposed, and this client still holds the lock.
struct NotHandedOver {
  Declined declined{};
  Record record;
};
// A chosen record has a release request for this holder.
struct ReleaseRequested {
  Plea plea;
  bool newer = false;  // The request comes from a newer job, so the holder should stop.
};

// After each of the next three events, the session stops waiting and releases the lock.

// Another client has completed this client's job.
struct AlreadyDone {
  DoneJob job;  // An older job has only its key.
};
// A newer job has asked for the lock.
struct Superseded {
  Plea plea;
};
// The queue already has as many waiters as this client allows.
struct QueueFull {};

using Event = std::variant<Granted, Busy, Closed, Renewed, Lost, Stored, NotStored, Released,
                           NoQuorum, AlarmRaised, LockRead, Amended, NotAmended, HandedOver,
                           NotHandedOver, ReleaseRequested, AlreadyDone, Superseded, QueueFull>;

struct SessionOutput {
  bool save = false;  // The driver must store Session::saved() before it sends anything.
  std::vector<Send> sends;
  std::vector<Event> events;  // They are in the order in which they happened.
};

// This holds the time of the current input, and the output that it has produced so far.
struct SessionStep {
  template <class E>
  void report(E event) {
    output.events.emplace_back(std::move(event));
  }

  Instant now;
  SessionOutput output{};
};

// A reply or a notification from one server.
struct ReceivedReply {
  // Returns null if the request failed.
  [[nodiscard]] const Answer* answer() const { return std::get_if<Answer>(&reply); }

  std::size_t server;
  AttemptId attempt;
  const Reply& reply;
};

}  // namespace dexlock
