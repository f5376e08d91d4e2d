// The frame of a one-shot call: an event loop that runs until the call is done or its deadline has
// passed, the cluster, and the driver of one lock once the group is known.
//
// Threads: one.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/client_context.hpp"
#include "client/cluster.hpp"
#include "client/host/owner.hpp"
#include "client/host/owner_state.hpp"
#include "client/link/keeper_pool.hpp"
#include "client/lock_driver.hpp"
#include "dexlock/one_shot.hpp"

namespace dexlock {

class OneShotCall {
 public:
  // Who only looks forms no group and leaves nothing behind, on the servers or on this host.
  enum class Aim { lock, look };
  OneShotCall(const ClientContext& context, std::string name,
              const std::optional<KeeperUse>& keeper = std::nullopt, Aim aim = Aim::lock);
  ~OneShotCall();  // leaves the connections to the keeper
  OneShotCall(const OneShotCall&) = delete;
  OneShotCall& operator=(const OneShotCall&) = delete;

  struct Handlers {
    std::function<void()> on_ready;              // the group is known
    std::function<void(const Event&)> on_event;  // of the driver
    std::function<void()> on_change;             // something about the servers
  };

  // Runs until finish() or `limit`; true if finished.
  bool run(std::chrono::milliseconds limit, Handlers handlers);
  // Goes on with the driver: `begin` is called first.
  bool again(std::chrono::milliseconds limit, const std::function<void()>& begin,
             std::function<void(const Event&)> on_event);
  // Drops the driver and keeps the connections, so that again() can work on another lock.
  void switch_to(std::string name);
  // Lets servers that are slower than the majority take what they were sent. Reports nothing more.
  void tell_the_rest(std::chrono::milliseconds limit);
  void finish();
  // For a lock that is held. If its holder seems to be dead to servers that are slower this time
  // than they were before, they are waited for, a moment, and the lock is asked for once more.
  void finish_unless_dead(const Record& record);
  void fail_with(Error error);

  // Starts driving the lock. Requires: the group is known.
  // `step`: to the next call, if there is one.
  LockDriver& drive(Claim claim, Terms terms, Nanoseconds step, std::string who,
                    const OwnerState& state);

  // The same for somebody who has no part in it and keeps no state. `queues`: may see to it that
  // others are served in line.
  LockDriver& drive_apart(bool queues = true);

  [[nodiscard]] boost::asio::io_context& loop() { return loop_; }
  [[nodiscard]] Cluster& cluster() { return *cluster_; }
  [[nodiscard]] LockDriver* driver() { return driver_.get(); }
  [[nodiscard]] const std::optional<Error>& error() const { return error_; }

  // True if all servers answer, and no group was ever formed: nobody has had a lock there.
  [[nodiscard]] bool finds_nothing() const;
  // Why no majority answers, in one line.
  [[nodiscard]] Error why_no_quorum() const;
  // True once no majority of the servers can be had without connecting again.
  [[nodiscard]] bool hopeless() const;
  void collect_warnings(Remarks& remarks) const;
  void collect_remarks(Remarks& remarks) const;
  void remember() const;

 private:
  bool run_loop(std::chrono::milliseconds limit);
  void end_within(std::chrono::milliseconds limit);
  void look_at_witnesses();
  LockDriver& drive(LockDriverOptions options, std::function<Result<void>(const Saved&)> save);

  const ClientContext& context_;
  std::string name_;
  std::optional<std::string> news_;    // of this host's memory, before this call
  std::vector<std::string> warnings_;  // About the first use of the group.
  boost::asio::io_context loop_;
  boost::asio::steady_timer deadline_;
  std::optional<KeeperPool> pool_;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<LockDriver> driver_;
  Handlers handlers_;
  std::optional<Error> error_;
  bool finished_ = false;
  std::optional<Record> held_by_dead_;  // while slower servers are waited for
  bool asked_again_ = false;
};

}  // namespace dexlock
