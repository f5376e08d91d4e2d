// The disk of a simulated server. It can be full or slow, and a sync can fail or end in a power
// cut.
//
// Threads: none.
#pragma once

#include <functional>
#include <utility>

#include "sim/disk/memory_disk.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

class ServerDisk final : public MemoryDisk {
 public:
  // This describes what the disk did during one turn of a server.
  struct Activity {
    Nanoseconds took = std::chrono::microseconds(1);
    bool has_lost_power = false;
    bool has_failed = false;  // The process must be restarted.
    std::string torn;         // The power cut interrupted a write to this record.
    std::vector<std::pair<std::string, Durable>> removed{};
  };

  explicit ServerDisk(Simulation& sim) : sim_(sim) {}

  // The disk has faults only between these two calls.
  void begin_turn() { activity_ = Activity(); }
  [[nodiscard]] Activity end_turn() { return std::exchange(activity_, std::nullopt).value(); }

  std::chrono::milliseconds wall_now() const override;
  std::chrono::nanoseconds steady_now() const override { return sim_.now(); }
  ServerFacts facts() const override;

  bool is_full = false;

 private:
  std::uint64_t next_boot_number() override { return sim_.next_number(); }
  Result<void> sync() override;
  bool is_fragmented() override;
  Result<void> draw_fault();
  void note_removals();

  Simulation& sim_;
  std::optional<Activity> activity_;
};

}  // namespace dexlock::sim
