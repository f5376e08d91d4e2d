// One simulated run: a cluster, its clients, the faults that its scenario asks for, then a healed
// world in which everybody must get the lock once more within a bound.
//
// Threads: none.      Never does: I/O, read a real clock. The same seed gives the same run.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sim/base/run_report.hpp"
#include "sim/world/actor.hpp"
#include "sim/world/etcd_cluster.hpp"
#include "sim/world/fake_server.hpp"
#include "sim/world/network.hpp"
#include "sim/world/sim_context.hpp"

namespace dexlock::sim {

class World {
 public:
  World(const Scenario& scenario, std::uint64_t seed, Plant plant, bool tracing);

  [[nodiscard]] RunReport run();

 private:
  enum class FaultKind : std::uint32_t {
    cut,
    machine_crash,
    process_restart,
    full,
    kill,
    pause,
    reboot,
    suspend,
    slew,
    restore,
    remove,
    reconfigure,
    count
  };

  void handle(const SimEvent& event);
  void check_standstill();
  void deliver(std::uint32_t slot);
  void serve(const Packet& packet);
  void plant_tickets(std::vector<Ticket>& shown) const;
  void push(const FakeServer& server, const Packet& packet, const Reply& reply, Nanoseconds took);

  void plan(FaultKind kind);
  [[nodiscard]] Nanoseconds every(FaultKind kind) const;
  void strike(FaultKind kind);
  void cut_somewhere();
  void crash_server(bool machine);
  void fill_disk();
  void strike_server(FaultKind kind);
  void strike_etcd(FaultKind kind);
  void pause_somebody();
  [[nodiscard]] FakeServer& any_server();  // of this epoch, or the one before
  [[nodiscard]] FakeServer& any_member(std::size_t epoch);
  void reconfigure();
  void decide_epoch();
  void go_on_with_epoch();
  [[nodiscard]] bool epoch_is_complete() const;
  bool bring_epoch_on();
  [[nodiscard]] bool load(std::size_t member);
  void repair_later(Nanoseconds longest, std::function<void()> repair);
  void heal();
  [[nodiscard]] bool all_satisfied() const;
  [[nodiscard]] Nanoseconds progress_bound() const;
  [[nodiscard]] std::string stuck_text() const;
  [[nodiscard]] std::string everybody_text() const;
  [[nodiscard]] Actor& any_actor();

  Scenario scenario_;
  SimContext context_;
  Network network_;
  // By epoch; null: it has not begun there. Or none but
  std::deque<std::vector<std::unique_ptr<FakeServer>>> servers_;
  std::unique_ptr<EtcdCluster> etcd_;
  std::map<const FakeServer*, std::map<std::uint32_t, Packet>> watches_;  // by actor
  std::vector<std::unique_ptr<Actor>> actors_;
  std::vector<std::function<void()>> repairs_;  // empty once done
  Nanoseconds moment_{};                        // of the latest event
  std::uint32_t at_this_moment_ = 0;            // events so far
};

}  // namespace dexlock::sim
