// These values describe what a lock server can do. Code outside the backends reads them, and never
// tests which kind of server it has.
//
// Threads: plain values.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>

namespace dexlock {

// This decides what `dex-lock restored` does after a store has lost writes.
enum class Restore {
  unsupported,
  raises_epoch,            // The operator has to stop the holders first.
  waits_out_known_leases,  // The wait covers the longest lease that the store still has a trace of.
  waits_out_leases         // The store also does this by itself when it detects a failover.
};

// These follow from the server's address, so they are known before it has answered.
struct Capabilities {
  // Its group has epochs and membership changes. Otherwise it is the only member of its group.
  bool changes_members = true;
  bool closes_to_new_names = true;  // It can refuse new lock names while its locks are migrated.
  bool reports_facts = true;        // It answers AskFacts, which includes its disk and its clock.
  // Its link makes several calls per request, times them with CallWatch, and explains an open call.
  bool times_its_calls = false;
  bool is_local = false;          // The store is in this process, and shares its clock.
  bool is_redundant = false;      // One address is enough to survive the loss of a machine.
  bool notifies = false;          // Link::watch() reports changes.
  bool keeps_waiters = false;     // A queue entry can last as long as its connection.
  bool batches_renewals = false;  // One request can renew many locks.
  bool reconnects_cheaply = false;
  bool logs_in_slowly = false;  // A new connection can take seconds, so a holder starts it early.
  bool reports_exclusion = false;   // Its health check fails once it learns that it has no vote.
  bool runs_on_any_thread = false;  // Its link allows a blocking call to borrow the event loop.
  bool writes_promises = true;      // A promise proves that the store can be written.
  bool hides_group = false;         // Messages do not mention groups or majorities.
  bool examines_sync = false;       // Its own checks report whether writes are durable.
  bool detects_rollback = false;    // The host does not need to compare tokens to notice one.
  bool has_chosen_place = false;    // The environment decides where the address leads.
  bool shows_unconfirmed_writes = false;  // A read may show a write that was never acknowledged.
  // A key may be removed by the store, and an outdated write can then bring it back.
  bool revives_deleted_keys = false;
  Restore restore = Restore::unsupported;

  // This many requests of each kind may be in flight. The defaults suit a server that handles one
  // request at a time, and syncs each change.
  std::size_t renewal_window = 128;
  std::size_t ordinary_window = 32;
  // This many connections test whether the address is a load balancer, before a group is formed.
  std::size_t balancer_probes = 0;
  std::optional<std::size_t> holders_max = {};
  std::chrono::milliseconds min_claim{};  // A waiter needs this long to claim a handover.
  std::chrono::milliseconds min_poll{};   // Requests cost money, so polls are this far apart.

  friend bool operator==(const Capabilities&, const Capabilities&) = default;
};

// These come from the handshake, because one address can lead to different stores.
struct StoreTraits {
  bool has_queue = true;
  bool enters_epochs_atomically = true;
  bool checks_floor_on_closing = true;
  // Such a store needs inodes, and is unresponsive while it reads or syncs all locks.
  bool has_file_per_lock = false;
  bool renewals_compete = false;  // All holders of a lock renew by rewriting the same key.
  std::optional<std::size_t> holders_max = {};
  std::chrono::nanoseconds clock_tick{};  // This is the resolution of the uptime that it reports.
};

}  // namespace dexlock
