// Gathers jobs for the store's next turn: that comes behind everything that is ready now, so what
// has arrived on all connections shares one commit. A few jobs go without another look for more.
//
// When more jobs have arrived than one turn takes, renewals go first. The other jobs form a
// backlog, which the connections share equally.
//
// Invariants:  the jobs of a connection keep their order, except that a renewal may go ahead;
//              a turn is never empty. It waits for no more than a turn can commit at once, and for
//              nothing that is not there yet.
// Threads:     all on the thread that runs the event loop.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "server/store_turns.hpp"

namespace dexlock {

class JobGathering {
 public:
  // This runs a task on the event loop, after all handlers that are ready.
  using Defer = std::function<void(std::function<void()>)>;
  using Turn = std::function<void(std::vector<StoreJob>)>;

  // A turn takes this many jobs besides the renewals, which is four commits at most.
  static constexpr std::size_t kTurnJobs = 1024;
  // Turns grow to keep the backlog within this many jobs, which bounds its memory.
  static constexpr std::size_t kBacklogMax = 65'536;

  // `turn` is called from the loop, never from add() and never after the end of this.
  JobGathering(Defer defer, Turn turn) : defer_(std::move(defer)), turn_(std::move(turn)) {}
  JobGathering(const JobGathering&) = delete;
  JobGathering& operator=(const JobGathering&) = delete;
  ~JobGathering() { *alive_ = false; }

  void add(StoreJob&& job);
  [[nodiscard]] bool empty() const { return jobs_.empty() && backlog_.empty(); }

 private:
  void wait(std::size_t before);
  [[nodiscard]] std::vector<StoreJob> next_turn();

  Defer defer_;
  Turn turn_;
  std::vector<StoreJob> jobs_;  // These have arrived since the latest turn.
  std::map<ConnectionId, std::deque<StoreJob>> backlog_;  // No queue in it is empty.
  std::size_t backlog_size_ = 0;
  ConnectionId served_last_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace dexlock
