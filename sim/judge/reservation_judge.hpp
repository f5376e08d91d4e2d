// Checks the reservations of one lock ("reservations") without the code in
// protocol/record/reservation.cpp.
// It knows the key of a holder from the holder's host, not from the record.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "protocol/record/record.hpp"
#include "sim/base/finding.hpp"

namespace dexlock::sim {

class ReservationJudge {
 public:
  explicit ReservationJudge(Findings& findings) : findings_(findings) {}

  // All clients on `host` use `key`.
  void set_key(const std::string& host, const std::string& key) { keys_[host] = key; }
  // The wall clock that is furthest ahead showed `time` at the start of the run.
  void set_fastest_clock(WallTime time) { fastest_clock_ = time; }

  // Only one call at a time may reserve or unreserve with the same key.
  void on_reserving(const std::string& key);
  // The reservation must last until `until`, which is WallTime::max() if it has no end.
  void on_reserved(const std::string& key, WallTime until, Nanoseconds now);
  // A renewed reservation must last until the true time `until`, whatever any wall clock shows.
  void on_renewed(const std::string& key, Nanoseconds until, Nanoseconds now);
  void on_unreserving(const std::string& key) { confirmed_.erase(key); }
  void on_unreserved(const std::string& key) { ended_.insert(key); }
  // An operator ends all reservations at some point between these two calls.
  void on_force_begins();
  void on_force_ends() { --forces_; }

  // Checks that the holders and reservations of a chosen record are compatible.
  void on_chosen(const Record& value, Nanoseconds now);
  // Checks the lock's present record against the results of the calls.
  void check_calls(const Record& present, Nanoseconds now);

  // Returns true if `key` has certainly had a reservation all the time since `since`.
  [[nodiscard]] bool is_reserved_since(const std::string& key, Nanoseconds since,
                                       Nanoseconds now) const;

 private:
  struct Confirmed {
    Nanoseconds since{};
    WallTime until{};
    Nanoseconds renewed_until{};
  };

  // Returns null if an operator may have ended the reservation since the call began.
  [[nodiscard]] Confirmed* confirm(const std::string& key, Nanoseconds now);
  [[nodiscard]] bool may_have_ended(const Confirmed& confirmed, Nanoseconds now) const;
  [[nodiscard]] std::string key_of(const Holder& holder) const;
  [[nodiscard]] bool has_passed(WallTime time, Nanoseconds now) const;
  void check_permits(const Record& value, Nanoseconds now);
  void report(const std::string& what, const Record& value, Nanoseconds now);

  Findings& findings_;
  std::map<std::string, std::string> keys_;
  WallTime fastest_clock_{};
  std::map<std::string, Confirmed> confirmed_;
  std::set<std::string> ended_;
  std::set<std::string> undisturbed_;  // No operator has interfered since these began to reserve.
  std::size_t forces_ = 0;
};

}  // namespace dexlock::sim
