// The data of a simulated etcd cluster: keys with revisions, transactions that compare them, and
// leases that expire by the leader's clock. The checkers see each change when it takes effect.
//
// Invariants:  the revision never decreases, except in restore().
// Threads:     none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/etcd/rules/service.hpp"
#include "sim/etcd/etcd_effects.hpp"

namespace dexlock::sim {

inline constexpr std::uint64_t kEtcdClusterId = 17;

class EtcdStore {
 public:
  explicit EtcdStore(Simulation& sim) : sim_(sim), effects_(sim) {}

  // Does nothing and returns nothing if the transaction uses a lease that has expired.
  [[nodiscard]] std::optional<EtcdOutcome> transact(const EtcdTxn& txn);
  // Returns what a member that has applied only `revision` reads.
  [[nodiscard]] EtcdOutcome read_at(std::int64_t revision,
                                    const std::vector<EtcdRange>& ranges) const;
  [[nodiscard]] std::vector<EtcdKeyValue> read(const EtcdRange& range) const {
    return read_from(data_.entries, range);
  }
  // Returns the last change of `key` at or after revision `from`. A removal has an empty value.
  [[nodiscard]] std::optional<EtcdKeyValue> last_change(const std::string& key,
                                                        std::int64_t from) const;

  // Creates the lease `id` unless it exists. The store chooses the ID if that is 0.
  [[nodiscard]] std::int64_t grant(std::int64_t id, std::int64_t seconds);
  // A new leader restarts all leases, and its clock runs at another rate.
  void on_new_leader();

  void take_snapshot() { snapshot_ = data_; }
  void restore();
  [[nodiscard]] bool has_snapshot() const { return snapshot_.has_value(); }
  [[nodiscard]] bool was_restored() const { return was_restored_; }

  [[nodiscard]] std::int64_t revision() const { return data_.revision; }
  [[nodiscard]] bool has_group() const { return effects_.has_group(); }

 private:
  struct Entry {
    std::string value;
    std::int64_t mod_revision = 0;  // This is 0 if the key does not exist.
    std::int64_t create_revision = 0;
    std::int64_t lease = 0;
  };
  using Entries = std::map<std::string, Entry>;
  struct Change {
    std::int64_t revision = 0;
    std::string key;
    Entry before;
  };
  struct KeyLease {
    std::int64_t seconds = 0;
    Nanoseconds expiry{};
  };
  struct Data {
    Entries entries;
    std::vector<Change> changes;  // The oldest is first.
    std::map<std::int64_t, KeyLease> leases;
    std::int64_t revision = 1;
  };

  [[nodiscard]] bool holds(const EtcdCompare& compare) const;
  [[nodiscard]] std::vector<EtcdKeyValue> read_from(const Entries& entries,
                                                    const EtcdRange& range) const;
  void put(const EtcdPut& put, std::int64_t revision);
  Entries::iterator remove(Entries::iterator at, std::int64_t revision);
  [[nodiscard]] Nanoseconds draw_expiry(std::int64_t seconds);
  void expire_leases();

  Simulation& sim_;
  EtcdEffects effects_;
  Data data_;
  std::optional<Data> snapshot_;
  bool was_restored_ = false;
  std::uint32_t leader_second_ = 1'000'000;  // One second of its clock, in true microseconds.
  std::int64_t last_lease_ = 0;
};

}  // namespace dexlock::sim
