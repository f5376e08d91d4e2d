// Everything that shapes one run, drawn from its seed: how many servers and clients, what they do,
// which faults there are and how often. Each run leaves some faults out altogether, so that rare
// combinations are not drowned by common ones.
//
// Threads: plain values and pure functions.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/instant.hpp"
#include "protocol/record/record.hpp"
#include "sim/base/plant.hpp"

namespace dexlock::sim {

enum class ClockFaults {
  exact,     // Scripted tests use this.
  drift,     // every clock within the bound
  suspend,   // also: hosts sleep; the raw clock stands still, the boot clock goes on
  slew,      // also: the boot clock runs up to a tenth too fast or slow
  unbounded  // beyond what mutual exclusion assumes: only tokens and the register must hold
};

enum class ModeKind { exclusive, shared_too, semaphore };

// The only server can be a store with compare-and-swap.
enum class CasFlavor { none, postgresql, kubernetes, s3 };

struct BucketQuirks {
  bool matches_absent = false;  // Any If-Match holds for an absent object.
  bool needs_bare_etags = false;
  bool limits_rate = false;  // An object accepts one write a second.
  bool ignores_if_match = false;
  bool ignores_if_none_match = false;
  std::uint32_t conflict = 0;  // These writes get the status 409, although no other write has won.
};

[[nodiscard]] constexpr const char* cas_name(CasFlavor flavor) {
  return flavor == CasFlavor::postgresql ? "postgresql"
         : flavor == CasFlavor::s3       ? "s3"
                                         : "kubernetes";
}

// Chances are in parts per million; an `every` of zero means never.
struct Scenario {
  std::size_t servers = 3;
  std::size_t clients = 5;
  Nanoseconds faulty{};  // so long; then everything heals and progress is demanded

  std::uint64_t events_max = 3000;  // The faults also stop after about this many events.

  ModeKind modes = ModeKind::exclusive;
  std::uint32_t capacity = 1;
  std::chrono::milliseconds lease{1000};
  std::chrono::milliseconds stop{};
  std::uint32_t lease_times_max = 1;  // some clients ask for a lease so many times longer
  std::uint32_t once_share = 0;       // clients that make one-shot calls
  std::uint32_t package_share = 0;    // clients that keep a failover package
  bool work_to_the_limit = false;     // a loser's work ends at the last permitted moment
  bool sticky_promises = true;        // without: the order of the queue is strict
  bool fast_ballots = false;
  bool queues = false;  // All servers are native. Otherwise at least one is an SSH server.

  bool jobs = false;              // clients come for jobs that are done once, and replace others
  std::size_t locks = 1;          // With more, users also acquire sets and pools.
  bool freezes = false;           // An operator freezes and unfreezes the lock.
  bool prunes = false;            // Two operators prune the locks.
  bool marks = false;             // Holders leave marks by which their host can prove them dead.
  std::uint32_t try_share = 0;    // These requests try only once.
  std::uint32_t store_share = 0;  // These holders store a value.
  std::uint32_t exit_share = 300'000;  // These programs exit after a release.
  std::uint32_t neighbor_share = 0;    // These hosts have two users, often in one process.
  std::uint32_t container_share = 0;   // These hosts keep no state.
  std::uint32_t alias_share = 0;       // A host has its own name for these servers.
  bool expects_refusals = false;       // Users may get configuration errors and broken locks.

  std::size_t pipelines = 0;               // Each one reserves a lock, and runs jobs under its key.
  bool deploys = false;                    // The other clients start deployments.
  std::uint32_t latest_share = 0;          // These deployments use --latest instead of --replace.
  std::uint32_t outcome_share = 0;         // These jobs store their outcome.
  std::chrono::milliseconds wall_error{};  // A host's wall clock is wrong by up to this much.

  std::size_t gateways = 0;
  std::size_t shell_scripts = 0;    // These come in addition to `clients`.
  std::uint32_t gateway_fault = 0;  // Each kind of fault strikes this share of their calls.

  Nanoseconds hold_max{};
  Nanoseconds think_max{};
  Nanoseconds patience_max{};

  Nanoseconds delay_min = std::chrono::microseconds(100);
  Nanoseconds delay_max = std::chrono::microseconds(500);
  Nanoseconds far_delay{};  // Messages to and from the first host take this much longer.
  Nanoseconds login_max = std::chrono::milliseconds(50);  // An SSH login takes up to this long.
  bool ordered = false;  // No single message is lost, repeated or reordered, as over TCP.
  bool text = false;     // All messages travel as lines of the wire protocol, and so in order.
  std::uint32_t slow_message = 0;
  Nanoseconds slow_max{};
  std::uint32_t lose_request = 0;
  std::uint32_t lose_reply = 0;
  std::uint32_t repeat = 0;
  std::uint32_t told_unreachable = 0;  // a lost message that is noticed at once
  Nanoseconds cut_every{};
  Nanoseconds cut_max{};

  Nanoseconds machine_crash_every{};
  Nanoseconds process_restart_every{};
  Nanoseconds down_max{};
  std::uint32_t write_error = 0;
  std::uint32_t crash_in_write = 0;
  std::uint32_t tear_record = 0;  // of crashes in a write: the record is damaged
  Nanoseconds full_every{};
  Nanoseconds hang_every{};
  Nanoseconds reset_every{};
  Nanoseconds wipe_every{};

  Nanoseconds reconfigure_every{};  // Each operator pauses about this long between two changes.
  bool retires = false;             // A client looks for former members among all servers.
  std::size_t idle_locks = 0;       // Nobody uses these, but each change must preserve them.
  std::size_t idle_value_bytes = 0;
  bool late_followers = false;  // One client learns of each change late, and cannot renew after it.

  Nanoseconds kill_every{};
  std::uint32_t kill_in_output = 0;
  std::uint32_t stall = 0;          // A process pauses between two tasks of its event loop.
  std::uint32_t orphaned_work = 0;  // a killed client's work goes on until the guard stops it
  Nanoseconds pause_every{};
  Nanoseconds pause_max{};
  std::uint32_t work_through_pause = 0;  // only the client is paused, not its work
  Nanoseconds reboot_every{};
  std::uint32_t lose_file = 0;
  std::uint32_t tear_file = 0;
  // These calls of `run` have hooks and time limits, receive signals, and pause between steps.
  std::uint32_t disturbed_runs = 0;

  ClockFaults clocks = ClockFaults::drift;
  Nanoseconds suspend_every{};
  bool rests = false;  // After the faults, the users make no new requests for a while.
  bool calm = false;   // no faults at all, so that even the order of the queue can be judged
  // Many want the lock for a moment, and are gone then. Links keep the order of what is sent, and
  // servers tell only those next in line, as real ones do: some hear of a grant late, or never.
  bool brief = false;
  bool absences = false;  // of a brief world: its first server is restarted again and again

  bool forming = false;     // The run starts without a group.
  std::size_t shifted = 0;  // Then every second host's list is shifted by this many servers.

  // The only server is an etcd cluster of so many members; 0: it is none.
  std::size_t members = 0;
  Nanoseconds commit_max{};     // of one transaction
  Nanoseconds election_max{};   // without a leader
  Nanoseconds restore_every{};  // from a snapshot
  Nanoseconds remove_every{};   // an operator removes the record
  std::chrono::seconds idle{};  // then a record that nobody uses goes by itself

  // A compare-and-swap store has one member. It also uses `restore_every` and `remove_every`.
  CasFlavor cas = CasFlavor::none;
  bool notifies = true;
  bool upgrades = false;  // An operator upgrades the table of PostgreSQL during the run.
  // Failovers are the main fault, and most users have a far shorter timeout than the longest.
  bool switchovers = false;
  bool breaks = false;  // An operator breaks the lock.
  BucketQuirks bucket{};
  Nanoseconds dump_every{};  // The table is restored from a dump while the clients are running.
  Nanoseconds failover_every{};
  std::uint32_t loss_after_write = 0;  // A deletion or a failover follows these writes immediately.

  // Returns true if a compare-and-swap store may lose the record of a held lock.
  [[nodiscard]] bool loses_records() const {
    return cas != CasFlavor::none &&
           (remove_every + restore_every + dump_every + failover_every).count() != 0;
  }

  std::string only_judge;  // the findings of all others are passed over
};

struct MixLimits {
  std::size_t servers = 0;  // 0: as drawn
  std::size_t clients = 0;
  bool etcd = false;  // an etcd cluster instead
  CasFlavor cas = CasFlavor::none;
  bool unbounded_clocks = false;
  bool calm = false;  // no faults at all

  bool only_forming = false;       // every seed forms groups
  bool only_brief = false;         // in every world many want the lock for a moment
  bool only_absences = false;      // and one server is away again and again
  bool only_jobs = false;          // in every world clients come for jobs that are done once
  bool only_keys = false;          // Every seed has a lock whose list of finished keys is full.
  bool only_pruning = false;       // Every seed prunes its locks.
  bool only_membership = false;    // Every seed changes the members of its group.
  bool only_reservations = false;  // Every seed has pipelines that reserve locks.
  bool only_recovery = false;      // Every seed loses a majority and recovers from a minority.
  bool only_migration = false;     // Every seed moves its locks to another group.
  bool only_slow = false;          // Every seed has slow replies or slow connections.
  bool only_stopping = false;      // Every seed disturbs the calls of `run`.
  bool only_failover = false;      // Every client is a host of a failover package.
  bool only_gateways = false;      // Every seed has shell clients.
  bool only_bursts = false;        // Every seed starts many jobs on an etcd with costly logins.
  bool only_dead_waiters = false;  // Every seed kills or pauses a crowd of waiters.
  bool only_switchovers = false;   // Every seed concentrates on failovers of PostgreSQL.
  std::string only_judge;
  Plant plant = Plant::none;

  [[nodiscard]] bool has_external_store() const { return etcd || cas != CasFlavor::none; }
};

// The same seed and limits, the same scenario. A plant makes sure of the faults that it needs.
[[nodiscard]] Scenario draw_mix(std::uint64_t seed, const MixLimits& limits);

// Takes all faults out.
void calm_down(Scenario& scenario);

// Returns true if the order of the queue must be perfect.
[[nodiscard]] bool has_judged_queue(const Scenario& scenario);
// How old the view of the queue may be by which somebody decides: a holder renews its own with its
// lease.
[[nodiscard]] Nanoseconds decision_lag(const Scenario& scenario);

// How long a lock may be had by nobody while somebody waits; nothing: as long as it takes.
[[nodiscard]] std::optional<Nanoseconds> longest_idle(const Scenario& scenario);

[[nodiscard]] std::string mix_text(const Scenario& scenario);

}  // namespace dexlock::sim
