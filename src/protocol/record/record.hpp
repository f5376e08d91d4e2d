// A lock is one record: who holds it with which fencing token, and the last token given.
//
// Invariants:  the token count never goes down along the chain of records of one lock;
//              each holder's token is unique and at most the last one given;
//              a text that a newer version wrote is kept byte for byte and never modified.
// Threads:     plain values.        Never does: I/O, clock reads, drawing of ids.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/boxed.hpp"
#include "protocol/record/extra_field.hpp"
#include "protocol/record/extra_formats.hpp"
#include "protocol/record/ids.hpp"
#include "protocol/record/stored_outcome.hpp"
#include "protocol/record/terms.hpp"

namespace dexlock {

struct Holder {
  FencingToken token;
  ClientId client;
  OpId op;  // the operation that was granted
  Mode mode = Mode::exclusive;
  std::uint32_t weight = 1;  // permits taken, for a semaphore
  Terms terms;
  std::optional<std::uint32_t> ticket;  // hand-over: the refresh number k its lease counts from
  std::string who;                      // for people: user, host, pid, command
  ExtraField<HandoverBootsFormat> boots{};
  ExtraField<ReservationKeyFormat> reserved_as{};
  ExtraField<StartMarkFormat> since{};
  std::vector<std::string> later_fields;  // of a newer version, kept as they are
  friend bool operator==(const Holder&, const Holder&) = default;
};

enum class GateState { open, hold, moved };  // not open: nothing is granted

struct Gate {
  GateState state = GateState::open;
  std::string note;
  friend bool operator==(const Gate&, const Gate&) = default;
};

enum class EndKind { released, expired, broken };

// The latest holder that is no holder any more.
struct Departed {
  FencingToken token;
  ClientId client;
  EndKind how = EndKind::released;
  bool fenced = false;  // a fence hook has dealt with it
  std::string who;
  friend bool operator==(const Departed&, const Departed&) = default;
};

// A job that is done for good.
struct DoneJob {
  std::string key;
  FencingToken token;    // of the holder that did it
  std::uint64_t at = 0;  // milliseconds since 1970 by its clock; for people
  std::string who;
  std::vector<std::string> later_fields;  // of a newer version, kept as they are
  bool is_other_command = false;          // It was not the scheduled job of this lock.
  friend bool operator==(const DoneJob&, const DoneJob&) = default;
};

// Somebody wants the lock, and asks whoever holds it to let it go.
struct Plea {
  OpId op;             // names it
  FencingToken token;  // the latest granted when it was made: a later holder is not asked
  std::string who;
  std::string message;
  std::string answer;  // of the holder
  ExtraField<RunStartFormat> started{};
  ExtraField<RunAgeFormat> age{};
  ExtraField<OrderNumberFormat> order{};
  std::vector<std::string> later_fields;  // of a newer version, kept as they are
  friend bool operator==(const Plea&, const Plea&) = default;
};

// The owner keeps extending this reservation, so no wall clock can end it. It ends when another
// client has seen `mark` for `length`. See protocol/lease/reservation_watch.hpp.
struct ReservationRenewal {
  std::chrono::milliseconds length{};
  WallTime fixed_end{};  // A fixed duration under the same key lasts until then.
  std::string mark;      // Each renewal changes it, and no value ever comes back.
  friend bool operator==(const ReservationRenewal&, const ReservationRenewal&) = default;
};

// Only clients with the key are granted the lock, or the reserved permits. See reservation.hpp.
struct Reservation {
  std::string key;
  Mode mode = Mode::exclusive;
  std::uint32_t weight = 1;
  std::uint32_t capacity = 1;
  WallTime since{};
  std::optional<WallTime> until;
  std::string who;
  std::string note;
  std::optional<ReservationRenewal> renewal{};  // It requires `until`.
  friend bool operator==(const Reservation&, const Reservation&) = default;

  [[nodiscard]] bool has_expired(WallTime now) const { return !renewal && until && *until <= now; }
  // Returns true if either the renewals have stopped, or the clocks disagree.
  [[nodiscard]] bool is_overdue(WallTime now) const { return renewal && until <= now; }
};

struct Record {
  std::uint32_t version = 1;
  std::uint64_t count = 0;      // grants so far in this epoch, below 2^40
  OpId op;                      // the operation that wrote this record
  std::uint32_t capacity = 1;   // permits of a semaphore
  std::vector<Holder> holders;  // all of one mode; empty = FREE
  std::optional<Departed> last;
  Gate gate;
  std::string note;           // free text of an operator
  std::string data;           // value stored with the lock
  FencingToken data_token;    // of the holder that stored it; 0: nobody did
  std::vector<DoneJob> done;  // the latest first
  Boxed<Plea> plea;           // the latest
  Boxed<Plea> newer;          // the latest for work that is newer than the holder's
  Boxed<LastJob> last_run;
  std::vector<Reservation> reservations;
  ExtraField<OlderJobsFormat> older_jobs{};
  ExtraField<ScheduleFormat> schedule{};
  ExtraField<RepeatedFormat> repeated{};
  ExtraField<HiddenDepartureFormat> hidden_departure{};
  ExtraField<RunLogFormat> logged_runs{};
  std::vector<std::string> later_fields;  // of a newer version, kept as they are
  friend bool operator==(const Record&, const Record&) = default;

  [[nodiscard]] bool is_free() const { return holders.empty(); }
  [[nodiscard]] const Holder* find(FencingToken token) const;
  [[nodiscard]] const Holder* find(const ClientId& client) const;
  [[nodiscard]] const Holder* find(const GrantId& grant) const;
};

// For people: what a client says of itself, or else its id.
[[nodiscard]] std::string who_or_id(const std::string& who, const ClientId& client);

// Of the latest grant; 0: there was none. A record that came from an earlier epoch counts on there,
// but its tokens so far are those of that one. `epoch`: the present one.
[[nodiscard]] FencingToken latest_token(const Record& record, Epoch epoch);

// True if `claim` can be granted beside the holders of `record` that belong to other clients.
[[nodiscard]] bool compatible(const Record& record, const Claim& claim);

}  // namespace dexlock
