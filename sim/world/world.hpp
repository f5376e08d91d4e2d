// One random run: the servers and users of a scenario, its faults, and then a phase without faults
// in which every user must be served within a time limit. A subclass can replace each part.
//
// Threads: none.      Never does: I/O, read a real clock. The same seed gives the same run.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "sim/base/run_report.hpp"
#include "sim/runtime/simulation.hpp"
#include "sim/users/package_board.hpp"
#include "sim/users/user.hpp"

namespace dexlock::sim {

class World {
 public:
  World(const Scenario& scenario, std::uint64_t seed, Plant plant, bool tracing)
      : sim_(scenario, plant, seed, tracing), packages_(sim_.findings) {}
  World(const World&) = delete;
  World& operator=(const World&) = delete;
  virtual ~World() = default;

  [[nodiscard]] RunReport run();

 protected:
  // Adds the scenario's servers as one group.
  virtual void add_servers();
  // Adds a host and its users for each client of the scenario.
  virtual void add_users();
  // Returns the list of servers for the next host.
  [[nodiscard]] virtual std::vector<std::string> list_for_host();
  virtual void plan_server_faults();
  virtual void on_healed() {}
  // Returns true if the run may end. It is called only after the faults have stopped.
  [[nodiscard]] virtual bool is_settled() const;
  // Returns how long that may take.
  [[nodiscard]] virtual Nanoseconds progress_bound() const;
  // Returns the number of message targets that cuts can affect.
  [[nodiscard]] virtual std::size_t places() const { return sim_.servers.size(); }

  // Calls `strike` at random intervals around `mean` until the faults stop. Zero means never.
  void repeat(Nanoseconds mean, Action strike);
  Host& add_host() { return sim_.add_host(list_for_host()); }
  // Adds a pipeline that reserves one of `names`, and returns its hosts.
  std::vector<Host*> add_pipeline(const std::vector<std::string>& names);
  // Adds hosts that start deployments, until there are as many users as the scenario has clients.
  void add_deployers();
  [[nodiscard]] ServerType draw_server_kind();
  [[nodiscard]] Server& any_server();
  [[nodiscard]] Host& any_host() { return *sim_.hosts[sim_.random.below(sim_.hosts.size())]; }
  [[nodiscard]] User& any_user() { return *users_[sim_.random.below(users_.size())]; }

  Simulation sim_;
  PackageBoard packages_;
  std::vector<std::unique_ptr<User>> users_;
  std::vector<Server*> members_;  // These are the servers that the run starts with.

 private:
  void add_users_to(Host& host, const std::vector<std::string>& names);
  void add_shell_scripts();
  void set_wall_clocks();
  void plan_client_faults();
  void cut_somewhere();
  void interrupt_server(bool machine);
  void run_faulty_phase();
  void run_resting_phase();
  void run_healed_phase();

  Nanoseconds rested_{};
  Nanoseconds reserve_delay_{};              // This is fixed when the faults stop.
  std::vector<std::string> reserved_names_;  // A lock is listed once for each of its pipelines.
};

}  // namespace dexlock::sim
