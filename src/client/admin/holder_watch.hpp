// Decides for all reports whether a holder is alive. A holder has lapsed if this host has seen no
// heartbeat for its whole lease, or if the servers report a silence that is five minutes longer.
// Their report uses wall clocks, so no eviction or placement may depend on it.
//
// Threads: as BlockingQueries.
#pragma once

#include <span>

#include "client/admin/blocking_queries.hpp"
#include "client/admin/lock_facts.hpp"
#include "client/admin/lock_sights.hpp"

namespace dexlock {

// `times` has the answers to AskQuiet, and `servers` is the size of the group.
[[nodiscard]] std::optional<std::chrono::milliseconds> reported_silence(
    const LockStatus& lock, const HolderStatus& holder,
    std::vector<std::chrono::milliseconds> times, std::size_t servers);

// Adds the servers' copies to what this host has `seen`, and sets each holder's `unchanged` and
// `lapsed` from that. `incarnations` has an entry for each server, which is empty if it is unknown.
void compare_heartbeats(LockStatus& lock, const std::vector<ShownState>& shown, SeenLock& seen,
                        const std::vector<std::string>& incarnations, Instant now);

class HolderWatch {
 public:
  // With `saves`, later commands on this host can continue its observations.
  HolderWatch(BlockingQueries& queries, HostMemory memory, bool saves)
      : queries_(queries), memory_(std::move(memory)), saves_(saves) {}

  // Compares the holders with earlier readings, and sets their `unchanged` and `lapsed`.
  void observe(LockStatus& lock, const std::vector<ShownState>& shown);
  // Completes observe() with the servers' reports, and sets each holder's `silent_for`.
  // Without `asks_about_all`, it asks only about scheduled jobs. It omits expired offers.
  void judge(std::span<LockStatus> locks, const JobFactsByName& facts, bool asks_about_all);

 private:
  // The times are from this host's boot clock.
  struct Pulse {
    std::optional<std::uint32_t> beat{};
    std::optional<Nanoseconds> renewed_after{};
    std::optional<Nanoseconds> silent_since{};
    bool is_offer = false;  // The lock was handed to this client, which has not claimed it.
  };
  struct Watched {
    SeenLock seen{};
    std::optional<Nanoseconds> read_at{};
    std::map<std::uint64_t, Pulse> pulses{};
  };

  void update_sightings(LockStatus& lock, const std::vector<ShownState>& shown, SeenLock& seen);
  void ask_servers(std::span<LockStatus> locks, const JobFactsByName& facts, bool asks_about_all);

  BlockingQueries& queries_;
  const HostMemory memory_;
  const bool saves_;
  std::size_t saved_files_ = 0;
  std::map<std::string, Watched> held_;
};

}  // namespace dexlock
