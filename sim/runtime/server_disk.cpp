#include "sim/runtime/server_disk.hpp"

#include "base/try.hpp"
#include "sim/runtime/host.hpp"
#include "store/kept_record.hpp"

namespace dexlock::sim {

std::chrono::milliseconds ServerDisk::wall_now() const { return true_wall_time(sim_.now()); }

ServerFacts ServerDisk::facts() const {
  constexpr std::uint64_t kDiskBytes = std::uint64_t{1} << 36U;
  ServerFacts facts;
  facts.uptime = sim_.now() + std::chrono::hours(1);
  facts.bytes = kDiskBytes;
  facts.free_bytes = is_full ? 0 : kDiskBytes / 2;
  return facts;
}

bool ServerDisk::is_fragmented() { return sim_.scenario.prunes && sim_.fault(300'000); }

Result<void> ServerDisk::sync() {
  if (!activity_) {
    return {};
  }
  TRY(draw_fault());
  // A slow sync delays every client of the server, so it is rarer than a slow message.
  const bool is_slow = sim_.fault(sim_.scenario.slow_message / 8);
  const Nanoseconds longest = is_slow ? sim_.scenario.slow_max : std::chrono::milliseconds(2);
  activity_->took += between(sim_.random, std::chrono::microseconds(1), longest);
  note_removals();
  return {};
}

Result<void> ServerDisk::draw_fault() {
  if (sim_.fault(sim_.scenario.crash_in_write)) {
    activity_->has_lost_power = true;
    kill_processes();
    if (happens(sim_.random, 500'000)) {
      return {};  // The commit has reached the disk, but no client will hear of it.
    }
    for (const MemoryTable::Edit& pending : contents().records.uncommitted()) {
      activity_->torn = pending.is_own ? activity_->torn : pending.key;
    }
    return fail(Errc::io, "the power has failed");
  }
  if (!is_full && !sim_.fault(sim_.scenario.write_error)) {
    return {};
  }
  sim_.counts.add(Seen::writes_failed);
  if (sim_.planted(Plant::failed_write_acknowledged)) {
    edit().records.roll_back();
    return {};
  }
  if (!is_full && happens(sim_.random, 50'000)) {
    activity_->has_failed = true;
    return fail(Errc::io, "cannot sync the store");
  }
  return fail(Errc::store_full, "cannot write to the store");
}

void ServerDisk::note_removals() {
  const MemoryTable& records = contents().records;
  for (const MemoryTable::Edit& pending : records.uncommitted()) {
    if (!pending.is_own && pending.before && !records.entries.contains(pending.key)) {
      activity_->removed.emplace_back(pending.key,
                                      parse_kept(pending.before->text).value().durable);
    }
  }
}

}  // namespace dexlock::sim
